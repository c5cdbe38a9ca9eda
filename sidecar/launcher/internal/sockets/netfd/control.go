package netfd

import "golang.org/x/sys/unix"

// ParseControlMessages returns the sender's pid and the passed descriptors from the control messages of a Unix socket.
// The caller owns the descriptors.
func ParseControlMessages(oob []byte) (pid int, files []int) {
	messages, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return 0, nil
	}
	for _, m := range messages {
		if credentials, err := unix.ParseUnixCredentials(&m); err == nil {
			pid = int(credentials.Pid)
		} else if passed, err := unix.ParseUnixRights(&m); err == nil {
			files = append(files, passed...)
		}
	}
	return pid, files
}

// CloseAll closes descriptors.
func CloseAll(files []int) {
	for _, fd := range files {
		_ = unix.Close(fd)
	}
}
