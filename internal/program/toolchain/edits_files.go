package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// withFileEdits puts the edits of fileEdits before others. Where both add statements to the start
// of a function, those for files run first.
func withFileEdits(others map[string][]patch.Edit) map[string][]patch.Edit {
	for pkg, edits := range fileEdits() {
		others[pkg] = append(edits, others[pkg]...)
	}
	return others
}

// fileEdits lists, by package, the edits for paths and for what else a process has for itself.
func fileEdits() map[string][]patch.Edit {
	return map[string][]patch.Edit{
		"syscall": {
			// RawSyscall6 is replaced, and does the same.
			diverts("Syscall", "0, 0, 0", "0"),
			diverts("Syscall6", "$5, $6, $7", "$6"),
			patch.AtStart("BytePtrFromString", "dgBeforePath()"),
			patch.Wrap("forkExec", "Socket", "Socketpair", "Accept4", "ParseUnixRights", "Pipe2", "EpollCreate1", "InotifyInit1"),
			patch.AtStart("Kill", "dgBeforeSignal($1); if dgIsRemotePid($1) { return DGSignalCommand($1, $2) }"),
			patch.AtStart("Tgkill", "if $1 != Getpid() { dgBeforeSignal($1) }"),
			patch.AtStart("Munmap", "if dgUnmapsAtHome($1) { return dgUnmapAtHome($1) }"),
			patch.AtStart("Exec", "dgBeforeExec()"),

			patch.AtStart("Getenv", "if entries := dgPublishedEnvironment(); entries != nil { return dgGetenv(*entries, $1) }"),
			patch.AtStart("Environ", "if entries := dgPublishedEnvironment(); entries != nil { return dgEnviron(*entries) }"),
			changesEnvironment("Setenv"),
			changesEnvironment("Unsetenv"),
			changesEnvironment("Clearenv"),

			patch.Wrap("Umask", "Setuid", "Setgid", "Seteuid", "Setegid", "Setreuid", "Setregid", "Setresuid", "Setresgid", "Setgroups"),
			patch.AtStart("AllThreadsSyscall", "dgBeforeAllThreads()"),
			patch.AtStart("AllThreadsSyscall6", "dgBeforeAllThreads()"),
		},
		"internal/poll": {
			// A file that home has opened for a member may have a duplicate there.
			patch.AddField("FD", "isFile", "dgForMember bool; dgDuplicatedBy []dgDuplicateID; dgSource *dgSource"),
			patch.AtStart("FD.Read", "$0 = $0.dgChooseReader()"),
			patch.AtStart("FD.Seek", "$0 = $0.dgChoose(0)"),
			patch.AtStart("FD.Fstat", "$0 = $0.dgChoose(0)"),
			patch.AtStart("FD.RawControl", "$0 = $0.dgChooseDuplicate()"),
			patch.AtStart("FD.RawRead", "$0 = $0.dgChooseDuplicate()"),
			patch.AtStart("FD.RawWrite", "$0 = $0.dgChooseDuplicate()"),

			// What a checkpoint needs to know of a descriptor.
			patch.AtStart("FD.Init", "$0.dgNoteWrapped()"),
			patch.AtStart("FD.Seek", "$0.dgNoteListing(dgPartlyListed)"),
			patch.Wrap("FD.ReadDirent"),

			patch.AtStart("Splice", "if syscall.DGIsOfHome($1.Sysfd) { return }"),

			// A member that reads a file of home's by itself has to learn of its closing.
			patch.AddField("FD", "isFile", "dgWasLent bool"),
			patch.Wrap("FD.destroy"),

			// A member's writes may travel behind, and fail later.
			patch.AddField("FD", "isFile", "dgLent *dgLentFile"),
			patch.AtStart("FD.Fsync", "if err := $0.dgLostWrite(); err != nil { return err }"),

			// These use the position in a file, which home may have lent.
			patch.AddField("FD", "", "dgPosition dgPosition"),
			patch.AtStart("FD.Read", "if n, ok := $0.dgReadAtLentPosition($1); ok { return n, $0.eofError(n, nil) }"),
			usesPosition("FD.Read", "$0"),
			usesPosition("FD.Write", "$0"),
			usesPosition("FD.Seek", "$0"),
			usesPosition("Splice", "$1"),
			usesPosition("CopyFileRange", "$1"),
			usesPosition("CopyFileRange", "$2"),
			patch.AtStart("FD.Close", "$0.DGKeepPosition()"),
			patch.AtStart("FD.Dup", "$0.DGKeepPosition()"),
			patch.AtStart("FD.RawControl", "$0.DGKeepPosition()"),
			patch.AtStart("FD.RawRead", "$0.DGKeepPosition()"),
			patch.AtStart("FD.RawWrite", "$0.DGKeepPosition()"),
		},
		"os": {
			patch.Wrap("newFile"),
			patch.AtStart("newFile", "if dgIsOfHome($1) { $3, $4 = kindNoPoll, false }"),
			patch.Redirect("startProcess", "Fd", "dgFdForChild"),
			patch.Forward("Process", "$0.dgOwner()", "dgCallForChild"),
			patch.AtStart("startProcess", "dgBeforeChild()"),
			patch.AtStart("startProcess", "for _, f := range $3.Files { defer f.dgKeepForChild()() }"),
			patch.AtStart("Process.wait", "defer dgForgetChild($0.Pid)"),
			patch.Wrap("StartProcess", "Process.wait"),
			patch.AtStart("FindProcess", "if p := dgFindProcess($1); p != nil { return p, nil }"),
			patch.AtStart("Process.signal", "$0.dgBeforeSignal()"),
			patch.AtStart("NewFile", "dgBeforeNewFile($1)"),
			patch.Wrap("OpenFile", "openDir", "file.close", "WriteFile", "Rename", "Remove", "RemoveAll", "Mkdir",
				"Link", "Symlink", "Truncate", "Chmod", "Chown", "Lchown", "Chtimes"),

			// A loss must not take back a file that a goroutine has noticed.
			patch.Wrap("openFileNolog"),
			patch.AtStart("fillFileStatFromSys", "dgNoteStatus(&$1.sys)"),
		},
		"runtime": {patch.AtStart("sigpipe", "if DGProcess > 1 { return }")}, // the streams are home's, and so is the signal
		"testing": {patch.AtStart("T.Parallel", "dgNoteParallel()")},
		"os/exec": {patch.Forward("Cmd", "$0.dgPlace()", "dgCall", "String", "Environ")},
		"net":     {patch.Wrap("unixSocket"), patch.AtStart("sysDialer.dialParallel", "dgBeginDial(); defer dgEndDial()")},
	}
}

// changesEnvironment withdraws the published copy of the environment. The function defers its Unlock later, so that
// runs before the new copy is made.
func changesEnvironment(function string) patch.Edit {
	return patch.AfterCall(function, "Lock", "dgEnvironment.Store(nil); defer dgPublishEnvironment()")
}

// usesPosition lets a function of package poll have the kernel's position of a file until it returns.
func usesPosition(function, file string) patch.Edit {
	return patch.AtStart(function, "defer "+file+".dgUsePosition().release()")
}

// diverts lets a function that makes any system call hand it to dgDivert. last are the call's
// arguments after the third.
func diverts(function, last, fifth string) patch.Edit {
	return patch.AtStart(function, "if dgDiverts($1, $2, $3, $4, "+fifth+") { return dgDivert($1, $2, $3, $4, "+last+") }; $1 &^= dgJudged")
}
