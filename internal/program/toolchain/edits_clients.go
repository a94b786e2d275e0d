package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// withClientEdits adds the edits by which HTTP transports and databases work at home for the members.
func withClientEdits(edits map[string][]patch.Edit) map[string][]patch.Edit {
	add := func(pkg string, more ...patch.Edit) { edits[pkg] = append(edits[pkg], more...) }

	add("os/exec", patch.AtStart("Cmd.Start", "dgBeforeStart()"))
	add("net",
		patch.AtStart("Dialer.DialContext", "dgBeforeSocket()"), // which may leave the socket to other goroutines
		patch.AtStart("socket", "dgBeforeSocket()"),
		patch.AtStart("netFD.listenStream", "defer $0.dgNoteListener(true)"),
		patch.AtStart("TCPListener.close", "$0.fd.dgNoteListener(false)"))

	// CancelRequest finds a request by its address, which home's copy does not have.
	add("net/http",
		patch.Wrap("Transport.roundTrip", "Transport.RegisterProtocol", "setRequestCancel"),
		patch.AtStart("Transport.CancelRequest", "$0 = $0.dgWithOwnRequests()"),
		patch.Forward("Transport", "$0.dgPlace()", "dgCall", "RoundTrip", "CancelRequest", "RegisterProtocol"))

	// The other methods of these types only call the wrapped ones.
	forward := func(typeName string, wrapped ...string) {
		add("database/sql", patch.Forward(typeName, "dgPlace($0)", "dgCall",
			append([]string{"Ping", "Begin", "Prepare", "Stmt", "Exec", "Query", "QueryRow", "QueryRowContext"}, wrapped...)...))
		for _, method := range wrapped {
			add("database/sql", patch.Wrap(typeName+"."+method))
		}
		add("database/sql", patch.AtStart(typeName+".QueryRowContext", "$1 = dgForOneRow{$1}"))
	}
	forward("DB", "PingContext", "Conn", "BeginTx", "PrepareContext", "ExecContext", "QueryContext")
	forward("Conn", "PingContext", "BeginTx", "PrepareContext", "ExecContext", "QueryContext")
	forward("Tx", "PrepareContext", "StmtContext", "ExecContext", "QueryContext")
	forward("Stmt", "ExecContext", "QueryContext")

	add("database/sql",
		patch.Wrap("Open", "OpenDB"),
		patch.Redirect("Open", "OpenDB", "OpenDBNative"),
		patch.AddField("Tx", "", "dgRelay *context.DGRelay"),
		patch.AtStart("Tx.Commit", "$0.dgRelay.CatchUp()"),
		patch.AtStart("Tx.grabConn", "$0.dgRelay.CatchUp()"),

		patch.AddField("Rows", "", "dgSharedCursor *dgCursor"),
		patch.Wrap("Rows.Next", "Rows.NextResultSet", "Rows.Scan", "Rows.Err", "Rows.Columns", "Rows.ColumnTypes", "Rows.Close"),
		patch.Redirect("Rows.Next", "Close", "CloseNative"),
		patch.Redirect("Rows.NextResultSet", "Close", "CloseNative"))
	return edits
}
