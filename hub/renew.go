package hub

import (
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// Normally a session's lease is renewed by the entries that the log stores. While this hub loads
// its log, or cannot store, no session can end and nothing that it holds can go to another. A
// single hub therefore renews leases by itself in that time. When a term begins, each session has
// its full time-to-live again (trackSessions). With several hubs only the log renews, because
// another writer might end a session that this hub has renewed.

// renewLease confirms that the session of an entry goes on. It confirms neither operations nor a
// new session. With full it also reports that the disk is full; a node that understands that flag
// gets the frame even if its session is new.
func (srv *ledgerServer) renewLease(e *proto.Entry, full bool) {
	renews := e.Type == proto.EntryOps || e.Type == proto.EntryResend || full && e.KnowsFull
	if srv.multiHub || !renews {
		return
	}
	srv.sendFrame(e.Session, proto.AppendFrame(nil, &proto.Frame{Type: proto.FrameOutputs, Stamp: e.Stamp, First: 1, Full: full}))
}

// renewWhileLoading renews the lease of every session that sends an entry, until stop is called.
func (srv *ledgerServer) renewWhileLoading() (stop func()) {
	stop, err := srv.conn.Subscribe(ledger.EntrySubject(srv.prefix), func(entry []byte) {
		if e, err := proto.ParseEntry(entry); err == nil {
			srv.renewLease(&e, false)
		}
	})
	if err != nil {
		return func() {} // leases are not renewed then, and may lapse
	}
	return stop
}
