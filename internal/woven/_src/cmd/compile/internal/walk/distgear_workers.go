package walk

// This file finds the sends that nothing but a receive follows, as in the loop of a worker:
//
//	for job := range jobs {
//		results <- work(job)
//	}
//
// A member can have home perform both in one round trip; see member/served_select.go.

import (
	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
)

func walkRange(loop *ir.RangeStmt) ir.Node {
	// The channel is in a temporary by now, so no code runs between the body's end and the receive.
	if send := dgLastStatement(loop.Body); send != nil && send.Op() == ir.OSEND && loop.X.Type().IsChan() && loop.X.Op() == ir.ONAME {
		reflectdata.DGNextReceives.Store(send, loop.X)
	}
	return walkRangeNative(loop)
}

func dgLastStatement(list ir.Nodes) ir.Node {
	if len(list) == 0 {
		return nil
	}
	if block, ok := list[len(list)-1].(*ir.BlockStmt); ok {
		return dgLastStatement(block.List)
	}
	return list[len(list)-1]
}

func walkSend(send *ir.SendStmt, init *ir.Nodes) ir.Node {
	call := walkSendNative(send, init)
	if channel, noted := reflectdata.DGNextReceives.LoadAndDelete(send); noted {
		reflectdata.DGNextReceives.Store(call, channel)
	}
	return call
}
