package programs

import (
	"go/ast"
	"go/types"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
)

// checkSystemCall reports a call that a member cannot make for home, or cannot repeat after home.
func (c *checker) checkSystemCall(call *ast.CallExpr) {
	name := strings.TrimPrefix(c.CalleeName(call), "golang.org/x/sys/")
	function, ok := strings.CutPrefix(name, "syscall.")
	if !ok {
		function, ok = strings.CutPrefix(name, "unix.")
	}
	if !ok && name != "os.StartProcess" {
		return
	}

	switch function {
	case "AllThreadsSyscall", "AllThreadsSyscall6":
		c.Report(call, finding.Refused.Rule("all-threads", "call a function such as syscall.Setuid, or run the program as one process"),
			"%s would change only one of the processes", name)
	case "Chroot":
		c.Report(call, finding.Differs.Rule("chroot", "run the program on one machine"),
			"%s holds in the processes that are started with home; a member from elsewhere ends the program", name)
	case "Exec":
		if !c.runsOnlyAtHome(call) {
			c.Report(call, finding.Differs.Rule("exec", c.howToKeepAtHome(call)), "%s works only at home", name)
		}
	case "Mmap", "InotifyAddWatch", "Readv", "Writev", "Preadv", "Pwritev", "Preadv2", "Pwritev2", "ForkExec", "StartProcess", "os.StartProcess":
		anonymous := function == "Mmap" && len(call.Args) > 0 && types.ExprString(call.Args[0]) == "-1"
		if !anonymous && !c.runsOnlyAtHome(call) {
			const orLocal = "; if each machine may use files of its own, name their directory in the setting local, which this check does not read"
			c.Report(call, finding.Differs.Rule("home-files", c.howToKeepAtHome(call)+orLocal),
				"on another machine, %s cannot use home's files: the goroutine starts again at home, or the program ends", name)
		}
	}
}
