package check

// This file lists what keeps a goroutine from going on in another process. It follows member/effects.go and
// member/capture.go of the woven runtime.

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"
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

// pendingDeadline is no hazard in a goroutine that makes requests or statements, since home then keeps the timer.
func pendingDeadline() hazard {
	return obstacle("deadline", "while the function of a timer is pending")
}

// withoutCallsToHome removes what home does for a goroutine. One that may repeat its requests makes them by itself.
func withoutCallsToHome(exposures []exposure, repeats bool) []exposure {
	has := func(code string) bool {
		return slices.ContainsFunc(exposures, func(e exposure) bool { return e.code == code })
	}
	dropsDeadline := has("statement") || has("request") && !repeats || has("timer")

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

	if hasPrefix(name, "net/http.(*Client).") {
		return requestUse()
	}
	if hasPrefix(name, "database/sql.(*DB).", "database/sql.(*Conn).", "database/sql.(*Tx).", "database/sql.(*Stmt).") {
		return databaseUse()
	}
	if hasPrefix(name, "net.Dial", "net.Listen", "net.Lookup", "net.(*Dialer).Dial", "net.(*ListenConfig).Listen", "net.(*Resolver).",
		"net/http.Listen", "net/http.(*Server).Listen", "net/http.(*Server).Serve", "net/http/httptest.NewServer",
		"crypto/tls.Dial", "crypto/tls.Listen", "crypto/tls.(*Dialer).", "net/rpc.Dial", "net/rpc.(*Client).", "net/rpc/jsonrpc.Dial",
		"net/smtp.Dial", "net/textproto.Dial", "log/syslog.Dial") {
		return socketUse()
	}
	return hazard{}
}

// usesSocket reports whether a call hands a socket to the standard library, as its receiver or as an argument.
func (x *index) usesSocket(call *ast.CallExpr) bool {
	isSocket := func(e ast.Expr) bool {
		if e == nil {
			return false
		}
		named, ok := pointee(x.typeOf(e)).(*types.Named)
		return ok && resourceOfType(fullName(named.Obj())) == "a socket"
	}
	return x.isStandard(x.object(call.Fun)) && (isSocket(operand(call.Fun)) || slices.ContainsFunc(call.Args, isSocket))
}

// revealsAddress reports whether the result of a call depends on where an object lies.
func (x *index) revealsAddress(call *ast.CallExpr) bool {
	if x.isCall(call, "hash/maphash.Comparable", "hash/maphash.WriteComparable") {
		return mayHoldPointer(x.typeOf(call.Args[len(call.Args)-1]))
	}
	if !x.convertsAddress(call) {
		return x.formatsAddress(call)
	}

	// The number may become a pointer again at once, here or in the kernel.
	for outer := range x.enclosing(call) {
		e, isCall := outer.(*ast.CallExpr)
		if isCall && (x.typeOf(e) == types.Typ[types.UnsafePointer] || hazardOfFunction(x.calleeName(e)).code == "system-call") {
			return false
		}
	}
	return true
}

// isOnlyStream reports whether e, which may be nil, is always a standard stream. Every process has those, and
// loggers ask for their descriptors to find a terminal.
func (x *index) isOnlyStream(e ast.Expr, depth int) bool {
	const maxDepth = 4 // bounds the search

	values := x.values[x.variable(e)]
	return x.isStandardStream(e) ||
		len(values) > 0 && depth < maxDepth && !slices.ContainsFunc(values, func(from ast.Expr) bool { return !x.isOnlyStream(from, depth+1) })
}

// needsCheckpoint reports whether node has an effect on other goroutines, if its object is shared.
func (x *index) needsCheckpoint(node ast.Node) bool {
	if loop, ok := node.(*ast.RangeStmt); ok {
		return is[*types.Chan](coreOf(x.typeOf(loop.X)))
	}

	name := x.calleeName(node)
	changesWord := hasPrefix(name, "sync.", "sync/atomic.") && !hasPrefix(name, "sync.(*Pool).", "sync.(*Once).", "sync/atomic.Load") &&
		!strings.HasSuffix(name, ".Load")
	_, starts := x.asStart(node)
	return changesWord || starts || name == "close" || x.prints(node) || x.usesChannel(node) || x.changesFile(node)
}

// changesFile reports whether node is a call that home would make for a goroutine in a member.
func (x *index) changesFile(node ast.Node) bool {
	call, ok := node.(*ast.CallExpr)
	if !ok {
		return false
	}

	name := x.calleeName(call)
	if hasPrefix(name, "fmt.Fprint", "io.WriteString", "io.Copy") && len(call.Args) > 0 {
		writer, ok := pointee(x.typeOf(call.Args[0])).(*types.Named)
		return ok && fullName(writer.Obj()) == "os.File"
	}
	return hasPrefix(name, "os.WriteFile", "os.Create", "os.OpenFile", "os.Rename", "os.Remove", "os.Mkdir", "os.Link", "os.Symlink",
		"os.Truncate", "os.Chmod", "os.Chown", "os.Lchown", "os.Chtimes", "os.(*File).Write", "os.(*File).Truncate")
}

// rangesOverUnstableMap reports whether a loop ranges over a map whose order would differ in another process. Only a
// private map without pointers in its keys keeps its order.
func (x *index) rangesOverUnstableMap(loop *ast.RangeStmt) bool {
	over := loop.X
	if call, ok := over.(*ast.CallExpr); ok && x.isCall(call, "maps.All", "maps.Keys", "maps.Values") {
		over = call.Args[0]
	}
	t, ok := coreOf(x.typeOf(over)).(*types.Map)
	return ok && (mayHoldPointer(t.Key()) || !x.isFreshMap(over, 0))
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

// isFreshMap reports whether the function around e has made that map, itself or by a call.
func (x *index) isFreshMap(e ast.Expr, depth int) bool {
	const maxDepth = 6 // bounds the search

	if is[*ast.CompositeLit](e) || x.isCall(e, "make", "maps.Clone", "maps.Collect") || x.info.Types[e].IsNil() {
		return true
	}

	var sources []ast.Expr
	if call, ok := e.(*ast.CallExpr); ok && x.bodyOf(call.Fun) != nil {
		for _, node := range direct(x.bodyOf(call.Fun)) {
			if exit, ok := node.(*ast.ReturnStmt); ok && len(exit.Results) > 0 {
				sources = append(sources, exit.Results[0])
			}
		}
	} else if v := x.variable(e); v != nil && declaredIn(v, x.enclosingBody(e)) {
		sources = x.values[v]
	}
	return len(sources) > 0 && depth < maxDepth && !slices.ContainsFunc(sources, func(from ast.Expr) bool { return !x.isFreshMap(from, depth+1) })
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
