package member

// This file gives all processes the settings common, commands and c_anywhere, and prints what they find wrong with
// those. Package syscall reads the common folders, and package os runs the commands.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// CommonFolders has the absolute names of the folders that all machines mount. It is constant once the process runs
// code of the program.
var CommonFolders []string

// PrepareCommonFolders is set by package syscall. It runs at home, before any code of the program.
var PrepareCommonFolders func()

// encodeMachineSettings writes home's part of the greeting.
func encodeMachineSettings(w *protocol.Writer) {
	w.Text(origin)
	w.Text(runtime.DGSetting(protocol.EnvCommon))
	w.Text(runtime.DGSetting(protocol.EnvCommands))
	w.Text(runtime.DGSetting(protocol.EnvCAnywhere))
	w.Text(anywhere.withdrawn)
}

// configureMachines applies what encodeMachineSettings has written.
func configureMachines(r *protocol.Reader) {
	homeOrigin := r.Text()
	for _, folder := range lite.SplitList(r.Text()) {
		name, _ := paths.Locate(homeOrigin, folder)
		CommonFolders = append(CommonFolders, name)
	}
	ListedCommands = lite.SplitList(r.Text())
	anywhere.configure(r.Text(), r.Text())
}

// prepareMachines runs at home, before any code of the program. The caller does not hold the lock.
func prepareMachines() {
	Exclusively(func() {
		var w protocol.Writer
		encodeMachineSettings(&w)
		configureMachines(&protocol.Reader{Rest: w})
		children.prepare()
		anywhere.prepare()
	})
	if PrepareCommonFolders != nil {
		PrepareCommonFolders()
	}
}

var warned = map[string]bool{}

// warn prints a line at home, once in the whole program.
func warn(line string) {
	switch {
	case warned[line]:
	case atHome:
		runtime.DGWriteMessage([]byte("distgear: " + line + "\n"))
	default:
		sendNotice(protocol.Home, append([]byte{noticeWarning}, line...))
	}
	warned[line] = true
}

// Warn is warn for a caller that does not hold the lock.
func Warn(line string) { Exclusively(func() { warn(line) }) }

// DescribeProcess is describeProcess for a caller that does not hold the lock.
func DescribeProcess(process uint32) (text string) {
	Exclusively(func() { text = describeProcess(process) })
	return text
}
