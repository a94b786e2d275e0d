package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// withClientEdits adds the edits by which HTTP transports and databases work at home for the members.
func withClientEdits(edits map[string][]patch.Edit) map[string][]patch.Edit {
	add := func(pkg string, more ...patch.Edit) { edits[pkg] = append(edits[pkg], more...) }

	add("context", patch.Wrap("WithDeadlineCause"))
	add("os/exec", patch.AtStart("Cmd.Start", "dgBeforeStart()"))
	add("net",
		patch.AtStart("Dialer.DialContext", "dgBeforeDial()"),
		patch.AtStart("netFD.listenStream", "defer $0.dgNoteListener(true)"),
		patch.AtStart("TCPListener.close", "$0.fd.dgNoteListener(false)"))

	// CancelRequest finds a request by its address, which home's copy does not have.
	add("net/http",
		patch.Wrap("Transport.roundTrip", "setRequestCancel"),
		patch.Forward("Transport", "$0.dgPlace()", "dgCall", "RoundTrip", "CancelRequest"))
	return edits
}
