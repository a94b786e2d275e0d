package launch

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"time"
)

// ReadLoad returns the CPU time that a process has used so far, and its resident memory in bytes.
// Both are zero if the process is gone.
func ReadLoad(pid int) (cpu time.Duration, memory int64) {
	// The positions count from the field behind the name, which may contain spaces. Linux gives
	// times in hundredths of a second, whatever its own clock is.
	const userTime, systemTime, residentPages, tick = 11, 12, 21, 10 * time.Millisecond

	line, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	fields := strings.Fields(string(line[bytes.LastIndexByte(line, ')')+1:]))
	if len(fields) <= residentPages {
		return 0, 0
	}

	number := func(position int) int64 {
		n, _ := strconv.ParseInt(fields[position], 10, 64)
		return n
	}
	return time.Duration(number(userTime)+number(systemTime)) * tick, number(residentPages) * int64(os.Getpagesize())
}
