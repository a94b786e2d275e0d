package runtime

// This file hides from the program that a launcher stands between it and its service manager or shell.
//
// The launcher passes signals on. A signal to a whole process group or service therefore arrives twice, in
// either order, and many programs take a second one as the order to give up. The launcher cannot prevent that,
// because the kernel does not tell it who else has got a signal.

import (
	"internal/goarch"
	"internal/runtime/atomic"
	"internal/runtime/syscall/linux"
	"internal/stringslite"
)

const dgSysGetppid = 110*goarch.IsAmd64 + 173*goarch.IsArm64

// dgForwarded has a bit for each signal that a launcher passes on: HUP, INT, QUIT, USR1, USR2 and TERM.
const dgForwarded = 1<<1 | 1<<2 | 1<<3 | 1<<10 | 1<<12 | 1<<15

// dgEchoWithin is the default of protocol.EnvEcho, in milliseconds.
const dgEchoWithin = 1000

var dgLauncher struct {
	pid        int32 // 0 without a launcher; set before any other package is initialised
	echoWithin int64 // milliseconds

	// For each signal, the low byte is the number of deliveries that still lack their echo: positive for those
	// from the launcher, and negative for direct ones. The other bytes are the time of the last, in milliseconds.
	// They share a word because handlers run on several threads at once.
	unechoed [16]atomic.Int64
}

// init records the launcher, and makes this process the one that a service manager has addressed.
func init() {
	if gogetenv("DISTGEAR_WOVEN_LINK") == "" {
		return
	}

	for _, digit := range gogetenv("DISTGEAR_WOVEN_ECHO") {
		dgLauncher.echoWithin = 10*dgLauncher.echoWithin + int64(digit-'0')
	}
	if dgLauncher.echoWithin == 0 {
		dgLauncher.echoWithin = dgEchoWithin
	}
	parent, _, _ := linux.Syscall6(dgSysGetppid, 0, 0, 0, 0, 0, 0)
	dgLauncher.pid = int32(parent)

	// A server takes its sockets, and feeds its watchdog, only if these variables have its own ID. The launcher
	// cannot set them: it learns that ID too late.
	var digits [20]byte
	launcher := string(itoa(digits[:], uint64(parent)))
	kept := envs[:0]
	for _, entry := range envs {
		switch name, value, _ := stringslite.Cut(entry, "="); name {
		case "LISTEN_PID", "WATCHDOG_PID", "SYSTEMD_EXEC_PID":
			if value == launcher {
				entry = name + "=" + string(itoa(digits[:], uint64(getpid())))
			}
		case "LISTEN_PIDFDID": // an optional second name of the launcher
			continue
		}
		kept = append(kept, entry)
	}
	envs = kept
}

// dgIsEcho runs in the signal handler. It reports whether the program has just got this signal by the other way.
// Two signals that come the same way are two.
//
//go:nowritebarrierrec
func dgIsEcho(signal uint32, info *siginfo) bool {
	if dgForwarded>>signal&1 == int64(0) || dgLauncher.pid == 0 {
		return false
	}

	way := int64(-1)
	switch sender := int32(info.si_addr); sender {
	case int32(getpid()): // a handler raises its signal again in order to die of it
		return false
	case dgLauncher.pid:
		way = 1
	}

	const mostUnechoed = 100 // it fits into the byte
	now, word := nanotime()/1e6, &dgLauncher.unechoed[signal]
	for {
		old := word.Load()
		count, lastAt := int64(int8(old)), old>>8
		if now-lastAt > dgLauncher.echoWithin {
			count = 0
		}

		isEcho := count*way < 0
		if !isEcho {
			lastAt = now
		}
		count = max(-mostUnechoed, min(count+way, mostUnechoed))
		if word.CompareAndSwap(old, lastAt<<8|count&0xff) {
			return isEcho
		}
	}
}
