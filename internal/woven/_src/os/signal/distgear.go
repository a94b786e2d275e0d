package signal

// The signals of a woven program arrive at home.

import (
	"context"
	"internal/distgear/member"
	"os"
	"runtime"
	"slices"
	"syscall"
)

func Notify(c chan<- os.Signal, sig ...os.Signal) {
	if slices.Contains(sig, os.Signal(syscall.SIGTERM)) && slices.Contains(sig, os.Signal(syscall.SIGQUIT)) {
		runtime.DGEndOnQuit()
	}
	member.AtHome(func() { NotifyNative(c, sig...) })
}

func NotifyContext(parent context.Context, signals ...os.Signal) (ctx context.Context, stop context.CancelFunc) {
	return context.DGWithSignals(parent, func(parent context.Context) (context.Context, context.CancelFunc) {
		return NotifyContextNative(parent, signals...)
	})
}

func Stop(c chan<- os.Signal) { member.AtHome(func() { StopNative(c) }) }
func Ignore(sig ...os.Signal) { member.AtHome(func() { IgnoreNative(sig...) }) }
func Reset(sig ...os.Signal)  { member.AtHome(func() { ResetNative(sig...) }) }

// dgBeginSignal precedes the delivery of a signal to the program's channels, whose receivers may thereby become shutdown code.
func dgBeginSignal(sig os.Signal) { runtime.DGSetShutsDown(runtime.DGAsksToEnd(uint32(signum(sig)))) }
