package copies

// This file decides what becomes of a client that reaches a copy before the copy has joined the others. Its
// answer would come from a state that is neither shared nor stored.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

// rootPatience is how long an early client waits for the roots. A server may open one port, as for its
// metrics, a moment before it makes them.
const rootPatience = 3000 * millisecond

// BeforeAccept precedes a listener's wait for a client. AfterAccept must follow.
func BeforeAccept() {
	if !runtime.DGIsCopy {
		return
	}
	runtime.DGBeforeClients()
	if thisCopy.accepts.Load() && !runtime.DGAwaitsJoin.Load() {
		return
	}

	member.Lock()
	defer member.Unlock()
	thisCopy.joinAfterStartUp(true)
	if !thisCopy.accepts.Load() && !thisCopy.joining {
		tellOfEarlyAccept()
	}
	thisCopy.accepts.Store(true)
}

// tellOfEarlyAccept lets the probe know that the copy takes clients before it has joined: see protocol.Lease.
func tellOfEarlyAccept() {
	if hasRelay := answers.leaseEndsAt.Load() != 0; hasRelay {
		member.Send(&protocol.Message{Kind: protocol.Lease, Write: true})
		member.Flush()
	}
}

// AfterAccept follows that wait.
func AfterAccept(hasClient, isClosed bool) {
	if !runtime.DGIsCopy {
		return
	}
	runtime.DGAfterClients(hasClient, isClosed)
	if !runtime.DGAwaitsJoin.Load() {
		return
	}

	member.Lock()
	defer member.Unlock()
	thisCopy.joinIfReady()
	if !hasClient || thisCopy.joining {
		return
	}

	switch {
	case thisCopy.joinPoint == "" && runtime.DGSetting(protocol.EnvMustJoin) != "":
		thisCopy.joinOrRefuseToServe()
	case thisCopy.joinPoint != "" && (runtime.DGOwnsShutdown || runtime.DGHasOneActive):
		thisCopy.awaitJoin() // the rest of the start-up would undo the client's changes
	default:
		warnOnce("this copy serves a client before it has joined the others, with a state of its own: " + thisCopy.whyNotJoined())
	}
}

// BeforeSendingDatagram precedes a write to a socket that is not connected.
func BeforeSendingDatagram() {
	if runtime.DGAwaitsJoin.Load() {
		thisCopy.sentDatagram.Store(true)
	}
}

// BeforeReceivingDatagram is to a server of datagrams what BeforeAccept is to others. Start-up that waits for a reply must
// not be kept waiting.
func BeforeReceivingDatagram() {
	if !thisCopy.sentDatagram.Load() {
		BeforeAccept()
	} else if runtime.DGAwaitsJoin.Load() {
		member.Lock()
		thisCopy.joinIfReady()
		member.Unlock()
	}
}

// AfterReceivingDatagram is to a server of datagrams what AfterAccept is to others.
func AfterReceivingDatagram(hasDatagram, isClosed bool) {
	if thisCopy.sentDatagram.Load() {
		runtime.DGAwaitsClients(false)
	} else {
		AfterAccept(hasDatagram, isClosed)
	}
}

// joinOrRefuseToServe returns only when the copy has joined. It releases the lock.
func (c *copyState) joinOrRefuseToServe() {
	// The wait does not end as soon as the roots exist, since the start-up may still be filling them.
	for began := runtime.DGNow(); !c.joining && runtime.DGNow() < began+rootPatience; {
		member.Sleep(10 * millisecond)
	}

	c.joinIfReady()
	if !c.joining && c.undeclaredRoot() == nil {
		c.joinAfterStartUp(true)
	}
	if !c.joining {
		member.End(protocol.ExitRefused, "distgear: a client has come, and this copy cannot serve it from the state that "+
			runtime.DGSetting(protocol.EnvMustJoin)+" names: "+c.whyNotJoined()+"\n"+
			"\tname only roots that the server makes before it serves; if one is meant to come later, name that moment with join: in distgear.yaml\n")
	}
}
