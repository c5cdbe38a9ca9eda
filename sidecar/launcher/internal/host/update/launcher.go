package update

import (
	"fmt"
	"time"

	"hotupgrade.io/launcher/internal/control/client"
	"hotupgrade.io/launcher/internal/protocol"
)

// answerTimeout leaves the launcher time to copy and hash a large file.
const answerTimeout = 5 * time.Minute

// A commander sends a command to the launcher, and returns the status after it.
type commander func(protocol.Command) (*protocol.LauncherStatus, error)

// commanderOf connects for each command, because a launcher closes idle connections, and all when it replaces itself.
func commanderOf(socket string) commander {
	type answer struct {
		status *protocol.LauncherStatus
		err    error
	}
	return func(command protocol.Command) (*protocol.LauncherStatus, error) {
		answered := make(chan answer, 1)
		go func() { // a pipe of Windows has no deadline
			var a answer
			a.err = withClient(socket, func(c *client.Client) (err error) {
				a.status, err = c.Call(command)
				return err
			})
			answered <- a
		}()
		select {
		case a := <-answered:
			return a.status, a.err
		case <-time.After(answerTimeout):
			return nil, fmt.Errorf("the launcher did not answer the command %s within %v", command.Command, answerTimeout)
		}
	}
}

func launcherPID(socket string) (pid int, err error) {
	err = withClient(socket, func(c *client.Client) (err error) {
		pid, err = c.LauncherPID()
		return err
	})
	return pid, err
}

func withClient(socket string, use func(*client.Client) error) error {
	c, err := client.Dial(socket)
	if err != nil {
		return err
	}
	defer c.Close()
	return use(c)
}
