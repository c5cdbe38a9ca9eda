package procfs

import (
	"bytes"
	"os"
	"strconv"
)

// clockTicks is USER_HZ, which is the same on all supported architectures; see proc_pid_stat(5).
const clockTicks = 100

// Self is the ID of this process.
var Self = os.Getpid()

// CPUSeconds returns the processor time of the processes, including that of the children that they have reaped.
func CPUSeconds(pids []int) float64 {
	var ticks int64
	for _, pid := range pids {
		ticks += cpuTicks(statOf(pid))
	}
	return float64(ticks) / clockTicks
}

// cpuTicks adds utime, stime, cutime and cstime, the fields 14 to 17.
func cpuTicks(stat []byte) (ticks int64) {
	const first = 14 - 3 // the text after the name starts with field 3
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) < first+4 {
		return 0
	}
	for _, field := range fields[first : first+4] {
		n, _ := strconv.ParseInt(string(field), 10, 64)
		ticks += n
	}
	return ticks
}
