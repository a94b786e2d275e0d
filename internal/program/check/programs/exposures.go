package programs

// This file lists what keeps a goroutine from going on in another process. It follows member/effects.go and
// member/capture.go of the woven runtime.

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A hazard is one way in which a goroutine becomes exposed. The zero value is none.
type hazard struct {
	code string
	when string // continues "would not survive"

	// repeated is what the setting repeat lets happen twice. It is empty if the setting does not help.
	repeated string
}

func outsideEffect(code, what string) hazard {
	return hazard{code: code, when: "while it uses " + what, repeated: "its use of " + what}
}

// obstacle is a state in which a goroutine can take no checkpoint.
func obstacle(code, state string) hazard {
	return hazard{code: code, when: "if it synchronises " + state}
}

func runningRelative() hazard {
	return obstacle("relative", "while a goroutine that it has started still uses its private objects")
}

func socketUse() hazard { return outsideEffect("socket", "a socket") }

// Home makes requests and statements, so these two are hazards only in some goroutines: see withoutCallsToHome.
func requestUse() hazard  { return outsideEffect("request", "a socket for an HTTP request") }
func databaseUse() hazard { return hazard{code: "statement"} }

// pendingDeadline is a hazard only in a goroutine that may repeat its effects. Home keeps the timers of the others.
func pendingDeadline() hazard {
	return obstacle("deadline", "while the function of a timer is pending")
}

// withoutCallsToHome removes what home does for a goroutine. One that may repeat its requests makes them by itself.
func withoutCallsToHome(exposures []exposure, repeats bool) []exposure {
	has := func(code string) bool {
		return slices.ContainsFunc(exposures, func(e exposure) bool { return e.code == code })
	}
	dropsDeadline := !repeats || has("statement") || has("timer")

	var left []exposure
	for _, e := range exposures {
		switch {
		case e.code == "statement", e.code == "request" && !repeats, e.code == "deadline" && dropsDeadline:
			continue
		case e.code == "deadline":
			e.code = "timer"
		case e.code == "request":
			e.code = "socket"
		}
		left = append(left, e)
	}
	return left
}

// hazardOfFunction judges a function of the standard library by its full name.
func hazardOfFunction(name string) hazard {
	name = strings.Replace(name, "golang.org/x/sys/unix.", "syscall.", 1)
	switch name {
	case "net/http.Get", "net/http.Head", "net/http.Post", "net/http.PostForm",
		"net/http.(*Transport).RoundTrip", "net/http.RoundTripper.RoundTrip":
		return requestUse()
	case "net/http.Serve", "net/http.ServeTLS", "net/http/httputil.(*ReverseProxy).ServeHTTP",
		"net/smtp.SendMail", "log/syslog.New", "syscall.Socket", "syscall.Connect":
		return socketUse()
	case "os/exec.(*Cmd).Run", "os/exec.(*Cmd).Start", "os/exec.(*Cmd).Output", "os/exec.(*Cmd).CombinedOutput",
		"os.StartProcess", "syscall.StartProcess", "syscall.ForkExec":
		return outsideEffect("process", "a child process")
	case "os.(*Process).Kill", "os.(*Process).Signal", "syscall.Kill":
		return outsideEffect("signal", "a signal")
	case "syscall.Write", "syscall.Pwrite", "syscall.Unlink", "syscall.Unlinkat", "syscall.Rename", "syscall.Renameat", "syscall.Mkdir",
		"syscall.Mkdirat", "syscall.Rmdir", "syscall.Link", "syscall.Symlink", "syscall.Truncate", "syscall.Ftruncate", "syscall.Chmod",
		"syscall.Chown", "syscall.Mkfifo", "syscall.Setxattr":
		return hazard{code: "file", when: "while it changes a file without package os"}
	case "os.Chdir", "os.(*File).Chdir", "syscall.Chdir", "syscall.Fchdir":
		return hazard{code: "file", when: "while it changes the working directory"}
	case "sync.(*Map).Range": // the woven one takes a lock for each entry
		return hazard{code: "map-range", when: "while it ranges over a sync.Map that is shared"}
	case "iter.Pull", "iter.Pull2":
		return hazard{code: "pull", when: "once it has begun to pull from an iterator"}
	case "syscall.Syscall", "syscall.Syscall6", "syscall.RawSyscall", "syscall.RawSyscall6":
		return outsideEffect("system-call", "a raw system call")
	case "context.WithTimeout", "context.WithTimeoutCause", "context.WithDeadline", "context.WithDeadlineCause":
		return pendingDeadline()
	case "time.AfterFunc":
		return obstacle("timer", "while the function of a timer is pending")
	case "runtime.LockOSThread":
		return obstacle("thread", "while it is locked to its thread")
	case "runtime.SetFinalizer", "runtime.AddCleanup", "weak.Make":
		return obstacle("finalizer", "while it has an object with a finalizer, a cleanup or a weak pointer")
	case "os.Pipe", "os.OpenRoot", "os.(*File).Fd", "os.(*File).SyscallConn", "syscall.Open", "syscall.Flock", "syscall.Mmap":
		return obstacle("descriptor", "while it holds a descriptor or a mapping of its process")
	}

	if source.HasPrefix(name, "net/http.(*Client).") {
		return requestUse()
	}
	if source.HasPrefix(name, "database/sql.(*DB).", "database/sql.(*Conn).", "database/sql.(*Tx).", "database/sql.(*Stmt).") {
		return databaseUse()
	}
	if source.HasPrefix(name, "net.Dial", "net.Listen", "net.Lookup", "net.(*Dialer).Dial", "net.(*ListenConfig).Listen", "net.(*Resolver).",
		"net/http.Listen", "net/http.(*Server).Listen", "net/http.(*Server).Serve", "net/http/httptest.NewServer",
		"crypto/tls.Dial", "crypto/tls.Listen", "crypto/tls.(*Dialer).", "net/rpc.Dial", "net/rpc.(*Client).", "net/rpc/jsonrpc.Dial",
		"net/smtp.Dial", "net/textproto.Dial", "log/syslog.Dial") {
		return socketUse()
	}
	return hazard{}
}

// usesSocket reports whether a call hands a socket to the standard library, as its receiver or as an argument.
func (j *survivalChecker) usesSocket(call *ast.CallExpr) bool {
	isSocket := func(e ast.Expr) bool {
		if e == nil {
			return false
		}
		named, ok := source.Pointee(j.TypeOf(e)).(*types.Named)
		return ok && source.ResourceOfType(source.FullName(named.Obj())) == "a socket"
	}
	return j.IsStandard(j.Object(call.Fun)) && (isSocket(source.Operand(call.Fun)) || slices.ContainsFunc(call.Args, isSocket))
}

// revealsAddress reports whether the result of a call depends on where an object lies.
func (j *survivalChecker) revealsAddress(call *ast.CallExpr) bool {
	if j.IsCall(call, "hash/maphash.Comparable", "hash/maphash.WriteComparable") {
		return mayHoldPointer(j.TypeOf(call.Args[len(call.Args)-1]))
	}
	if !j.ConvertsAddress(call) {
		return j.FormatsAddress(call)
	}

	// The number may become a pointer again at once, here or in the kernel.
	for outer := range j.Enclosing(call) {
		e, isCall := outer.(*ast.CallExpr)
		if isCall && (j.TypeOf(e) == types.Typ[types.UnsafePointer] || hazardOfFunction(j.CalleeName(e)).code == "system-call") {
			return false
		}
	}
	return true
}

// isOnlyStream reports whether e, which may be nil, is always a standard stream. Every process has those, and
// loggers ask for their descriptors to find a terminal.
func (j *survivalChecker) isOnlyStream(e ast.Expr, depth int) bool {
	const maxDepth = 4 // bounds the search

	values := j.Values[j.Variable(e)]
	return j.IsStandardStream(e) ||
		len(values) > 0 && depth < maxDepth && !slices.ContainsFunc(values, func(from ast.Expr) bool { return !j.isOnlyStream(from, depth+1) })
}

// needsCheckpoint reports whether node has an effect on other goroutines, if its object is shared.
func (j *survivalChecker) needsCheckpoint(node ast.Node) bool {
	if loop, ok := node.(*ast.RangeStmt); ok {
		return source.Is[*types.Chan](coreOf(j.TypeOf(loop.X)))
	}

	name := j.CalleeName(node)
	changesWord := source.HasPrefix(name, "sync.", "sync/atomic.") && !source.HasPrefix(name, "sync.(*Pool).", "sync.(*Once).", "sync/atomic.Load") &&
		!strings.HasSuffix(name, ".Load")
	_, starts := j.AsStart(node)
	return changesWord || starts || name == "close" || j.Prints(node) || j.UsesChannel(node) || j.ChangesFile(node)
}

// rangesOverUnstableMap reports whether a loop ranges over a map whose order would differ in another process. Only a
// private map without pointers in its keys keeps its order.
func (j *survivalChecker) rangesOverUnstableMap(loop *ast.RangeStmt) bool {
	over := loop.X
	if call, ok := over.(*ast.CallExpr); ok && j.IsCall(call, "maps.All", "maps.Keys", "maps.Values") {
		over = call.Args[0]
	}
	t, ok := coreOf(j.TypeOf(over)).(*types.Map)
	return ok && (mayHoldPointer(t.Key()) || !j.IsFreshMap(over, 0))
}

// coreOf returns the underlying type of what a loop ranges over. All terms of a type parameter have the same.
func coreOf(t types.Type) types.Type {
	switch t := t.Underlying().(type) {
	case *types.Union:
		return coreOf(t.Term(0).Type())
	case *types.Interface:
		for embedded := range t.EmbeddedTypes() {
			if core := coreOf(embedded); !types.IsInterface(core) {
				return core
			}
		}
	}
	return t.Underlying()
}

func mayHoldPointer(t types.Type) bool {
	switch t := t.Underlying().(type) {
	case *types.Basic:
		return t.Kind() == types.UnsafePointer
	case *types.Array:
		return mayHoldPointer(t.Elem())
	case *types.Struct:
		return slices.ContainsFunc(slices.Collect(t.Fields()), func(field *types.Var) bool { return mayHoldPointer(field.Type()) })
	}
	return true
}
