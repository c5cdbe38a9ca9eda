package update

import (
	"fmt"
	"time"

	"hotupgrade.io/launcher/internal/control/client"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/protocol"
)

// answerTimeout leaves the launcher time to copy and hash a large file.
const answerTimeout = 5 * time.Minute

// A commander sends a command to the launcher, and returns the status after it.
type commander func(protocol.Command) (*protocol.LauncherStatus, error)

// commanderOf connects for each command, because a launcher closes idle connections, and all when it replaces itself.
func commanderOf(socket string) commander {
	return func(command protocol.Command) (*protocol.LauncherStatus, error) {
		var status *protocol.LauncherStatus
		var err error
		inTime := clock.Finishes(answerTimeout, func() { // a pipe of Windows has no deadline
			status, err = client.Call(socket, command)
		})
		if !inTime {
			return nil, fmt.Errorf("the launcher did not answer the command %s within %v", command.Command, answerTimeout)
		}
		return status, err
	}
}

func launcherPID(socket string) (int, error) {
	c, err := client.Dial(socket)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	return c.LauncherPID()
}
