package logging

import "os"

const terminationLog = "/dev/termination-log" // the kubelet creates it, and shows its text as the container's message

// MaxTermination is how many bytes of it the kubelet reads.
const MaxTermination = 4096

// Termination leaves a message for the pod's status. Outside of a pod, it does nothing.
func Termination(message string) {
	file, err := os.OpenFile(terminationLog, os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return
	}
	defer file.Close()
	_, _ = file.WriteString(message[:min(len(message), MaxTermination)])
}
