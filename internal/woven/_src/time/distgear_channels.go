package time

// This file makes the calls by which a member receives from a timer of home. member/timer_channels.go has the rules.

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

func init() { member.SelectAtHome, member.LenAtHome = dgSelectAtHome, dgLenAtHome }

func dgSelectAtHome(cases []runtime.DGCase, sends int, patience int64) (int, bool, unsafe.Pointer, int64) {
	var outcome struct {
		chosen int
		closed bool
		value  unsafe.Pointer
		quiet  int64
	}

	member.CallHome("use of a timer", func() {
		all := append([]runtime.DGCase(nil), cases...)
		if patience >= 0 {
			timer := NewTimer(Duration(patience))
			defer timer.Stop()
			all = append(all, runtime.DGCase{Channel: *(*unsafe.Pointer)(unsafe.Pointer(&timer.C))})
		}

		chosen, closed, value, quiet := member.SelectHere(all, sends, patience != member.SelectPolls)
		if chosen == len(cases) {
			chosen, value = -1, nil
		}
		outcome.chosen, outcome.closed, outcome.value, outcome.quiet = chosen, closed, value, quiet
	})
	return outcome.chosen, outcome.closed, outcome.value, outcome.quiet
}

func dgLenAtHome(channel unsafe.Pointer) (n int) {
	member.CallHome("use of a timer", func() { n = len(*(*chan Time)(unsafe.Pointer(&channel))) })
	return n
}
