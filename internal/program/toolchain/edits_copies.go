package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// withCopyEdits adds the edits for copies of a server: where steps end, where answers wait, and where a copy joins.
func withCopyEdits(edits map[string][]patch.Edit) map[string][]patch.Edit {
	atStart := func(pkg, code string, functions ...string) {
		for _, function := range functions {
			edits[pkg] = append(edits[pkg], patch.AtStart(function, code))
		}
	}

	// These order goroutines without a lock, a word or a channel of the program.
	atStart("runtime", "DGEndStepOutsideSection()", "newTimer", "resetTimer", "SetFinalizer")
	atStart("runtime", "dgEndStep()", "coroswitch")
	atStart("runtime", "dgEndWorkOfGoroutine()", "coroexit")
	atStart("sync", "runtime.DGEndStepOutsideSection()", "Pool.Put")

	// A goroutine that an heir starts again goes on with its wait. A hold on the commits passes with a value.
	atStart("runtime", "$1 = dgKeepSleep($1)", "timeSleep")
	atStart("runtime", "$1 = dgKeepDeadline($1, $2, efaceOf(&$4)._type.Kind() == abi.Chan)", "newTimer")
	atStart("runtime", "$2 = dgKeepDeadline($2, $3, $1.c != nil)", "resetTimer")
	atStart("runtime", "dgHandOver($1, getg(), $2.g)", "send")
	atStart("runtime", "dgHandOver($1, $2.g, getg())", "recv")
	atStart("time", "if lasting := $0.dgLasting(); lasting != nil { lasting.stop(); return }", "Ticker.Stop")
	atStart("time", "if lasting := $0.dgLasting(); lasting != nil && $1 > 0 { lasting.reset($1, $1); return }", "Ticker.Reset")

	// A goroutine blocks here without a channel, a wait group or a condition.
	atStart("runtime", "dgEndTurn()", "timeSleep", "poll_runtime_pollWait", "block")
	atStart("runtime", "dgNoteSleep()", "timeSleep")

	// A copy waits for its start-up before it joins, unless that calls the server itself.
	atStart("runtime", "dgBeforeSleepOfStartUp($1)", "timeSleep")
	atStart("runtime", "dgBeforeWaitOfStartUp()", "block")
	atStart("net", "dgBeforeConnecting($3)", "netFD.dial")

	atStart("runtime", "dgPanicOfDroppedMethod()", "unreachableMethod")

	// Copies must not all draw the same sequence.
	atStart("math/rand", "if dgIgnoresSeed() { return dgUnseeded }", "globalRand")
	atStart("math/rand", "dgNoteSeed()", "Seed")
	atStart("math/rand", "$0.dgNoteSeed($1)", "rngSource.Seed")
	edits["math/rand/v2"] = append(edits["math/rand/v2"], patch.Wrap("NewPCG", "NewChaCha8"))

	// A copy reports a change that only a client's hang-up brings about.
	edits["net"] = append(edits["net"], patch.AfterCall("netFD.Read", "KeepAlive", "$0.dgAfterRead(err); err = $0.dgErrorOfRead(n, err)"))

	// A drain must not complete an upload. A splice would read its end unseen.
	atStart("net", "$0.dgNoteData(false)", "netFD.Write", "netFD.writeBuffers")
	atStart("internal/poll", "if runtime.DGOwnsShutdown { return }", "Splice")

	// A stored context lacks some values, and no successor calls the hook for the end of a connection.
	edits["context"] = append(edits["context"], patch.Wrap("valueCtx.Value", "value"))
	edits["net/http"] = append(edits["net/http"], patch.BeforeCall("conn.setState", "hook", "if dgWatchesHook($2) { dgCallHookAtClose(hook, $1); return }"))

	// A signal to a whole service also comes by way of the launcher. That holds for home too.
	atStart("runtime", "dgEndIfNotJoined($1); if dgIsEcho($1, $2) || dgHoldsBack($1) { return }", "sighandler")

	// These run within any allocation. Their channel must end no step, and their writes belong to none.
	atStart("runtime", "defer DGSetInside(getg().dg.inside); DGSetInside(true)", "gcBgMarkStartWorkers", "clearpools")

	atStart("sync/atomic", "if $0.dgIsOfCopies() { return $0.dgLoad() }", "Value.Load")
	atStart("sync/atomic", "if $0.dgIsOfCopies() { $0.dgBeginChange(); defer dgEndChange() }", "Value.Store", "Value.Swap", "Value.CompareAndSwap")

	atStart("internal/poll", "$0.dgBeforeWrite()", "FD.Write", "FD.Writev", "FD.RawWrite", "FD.Shutdown",
		"FD.WriteTo", "FD.WriteToInet4", "FD.WriteToInet6", "FD.WriteMsg", "FD.WriteMsgInet4", "FD.WriteMsgInet6")
	atStart("internal/poll", "$1.dgBeforeWrite()", "SendFile", "Splice")
	atStart("internal/poll", "dgBeforeDatagram()", "FD.ReadFrom", "FD.ReadFromInet4", "FD.ReadFromInet6", "FD.ReadMsgInet4", "FD.ReadMsgInet6")

	atStart("net", "dgBeforeSendingDatagram()", "netFD.writeTo", "netFD.writeToInet4", "netFD.writeToInet6", "netFD.writeMsgInet4", "netFD.writeMsgInet6")
	for _, read := range []string{"readFrom", "readFromInet4", "readFromInet6", "readMsgInet4", "readMsgInet6"} {
		edits["net"] = append(edits["net"], patch.AfterCall("netFD."+read, "KeepAlive", "dgAfterReadingDatagram(err)"))
		atStart("net", "$0.dgBeforeReadingDatagram()", "netFD."+read)
	}

	// A standby stands still, and shares its listeners with its launcher. A copy that pauses stands still too. Each
	// collection would enable all goroutines.
	atStart("runtime", "if dgStandby.isFrozen.Load() || dgPause.isOn.Load() { return }", "schedEnableUser")
	atStart("runtime", "if dgPause.isOn.Load() { return dgRunsInPause($1) }; if dgRunsWhileFrozen($1) { return true }", "schedEnabled")
	atStart("net", "$0.fd.dgBeforeClosingListener()", "TCPListener.close", "UnixListener.close")
	atStart("net", "dgBeforeListeningForDatagrams($0.net, $2)", "netFD.listenDatagram")
	edits["net"] = append(edits["net"], patch.Wrap("netFD.listenStream", "fileListener", "filePacketConn"))

	// A standby must learn how the program ends a forwarded connection, its keep-alive, and when it is idle.
	atStart("net", "$0.dgBeforeOwnEnd()", "netFD.closeWrite")
	atStart("net", "if $0.ok() { $0.fd.dgBeforeOwnEnd() }", "TCPConn.SetLinger")
	atStart("net", "if $0.ok() { defer $0.fd.dgReportKeepAlive() }", "TCPConn.SetKeepAlive", "TCPConn.SetKeepAlivePeriod", "TCPConn.SetKeepAliveConfig")
	atStart("net", "defer $1.dgReportKeepAlive()", "newTCPConn")
	atStart("net/http", "$0.res.dgCloseIfStandbyStops()", "chunkWriter.writeHeader")
	edits["net/http"] = append(edits["net/http"],
		patch.BeforeCall("conn.serve", "SetReadDeadline", "$0.dgBeforeReadDeadline()"),
		patch.AfterCall("conn.serve", "SetReadDeadline", "$0.dgAfterReadDeadline()"))

	// A copy that drains must know its clients, their requests, and the goroutines that learn of its signal.
	atStart("net", "$0.dgBeforeClose()", "netFD.Close")
	atStart("net", "if $0.dgBeforeRead() { defer runtime.DGEndReadingClient() }", "netFD.Read")
	atStart("net/http", "dgBeginHandler($2); defer dgEndHandler()", "serverHandler.ServeHTTP")
	atStart("net/http", "$0.dgBeforeState($2)", "conn.setState")
	atStart("net/http", "dgEndHandler()", "response.Hijack")
	atStart("net/http", "$0.dgBeforeFlush()", "response.FlushError")
	atStart("net/http", "if dgIsDraining() { return false }", "Server.doKeepAlives")
	edits["net/http"] = append(edits["net/http"], patch.Redirect("connReader.backgroundRead", "handleReadErrorLocked", "dgHandleEndOfInput"))
	atStart("context", "$0.dgBeforeCancel()", "cancelCtx.cancel")
	atStart("os/signal", "dgBeginSignal($1)", "process")
	return edits
}
