package check

import (
	"cmp"
	"go/ast"
	"go/constant"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/woven/resources"
)

// The resources that a member must not send over a channel.
const (
	aTimer  = resources.Timer
	aTicker = resources.Ticker
)

// resourceOfType names the resource that the values of a type are, or returns "".
func resourceOfType(name string) string { return resources.OfType(name).Finding }

// resourceOfCall names the resource that a function returns under an ordinary type, or returns "".
func resourceOfCall(name string) string {
	switch name {
	case "time.After":
		return aTimer
	case "time.Tick":
		return aTicker
	case "iter.Pull", "iter.Pull2":
		return "an iterator of iter.Pull"
	case "reflect.StructOf", "reflect.MapOf", "reflect.FuncOf", "reflect.ChanOf": // pointer, slice and array types travel
		return "a type that package reflect has made"
	case "os.Pipe", "os/exec.(*Cmd).StdinPipe", "os/exec.(*Cmd).StdoutPipe", "os/exec.(*Cmd).StderrPipe":
		return "a pipe"
	}
	return ""
}

// mapsWritableMemory reports whether a call is known to map memory for writing. A read-only mapping
// keeps no goroutine at home.
func (x *index) mapsWritableMemory(call *ast.CallExpr) bool {
	const protWrite = 2 // on Linux

	if !x.isCall(call, "syscall.Mmap", "golang.org/x/sys/unix.Mmap") || len(call.Args) != 5 {
		return false
	}
	value := x.info.Types[call.Args[3]].Value
	if value == nil {
		return false
	}
	protection, _ := constant.Int64Val(constant.ToInt(value))
	return protection&protWrite != 0
}

// resource is something that belongs to one process.
type resource struct {
	what string // "a socket"
	path string // how the source reaches it: "server.conn"; empty if it has no name

	optional bool // it is in a field, which may never be set
}

func (r *resource) String() string {
	if r.path == "" {
		return r.what
	}
	return r.what + " (" + r.path + ")"
}

// search looks for the first resource that some expressions reach. Its methods return nil if there
// is none, and for what the search has visited before.
type search struct {
	*index
	visited    map[any]bool // variables, named types and function bodies
	timersOnly bool         // ignore other resources, and the package variables that code names
	ofRun      bool         // note the resources that members use by calls to home, and go on
	atHome     *resource    // the first of those
	depth      int          // the number of structs that the search is within
}

func (x *index) newSearch() *search { return &search{index: x, visited: map[any]bool{}} }

func (s *search) firstVisit(key any) bool {
	first := !s.visited[key]
	s.visited[key] = true
	return first
}

func (s *search) found(what, path string) *resource {
	if what == "" || s.timersOnly && what != aTimer && what != aTicker {
		return nil
	}

	r := &resource{what: what, path: path, optional: s.depth > 0}
	if s.ofRun && (what == aTimer || what == aTicker || what == resources.Pool) {
		s.atHome = cmp.Or(s.atHome, r)
		return nil
	}
	return r
}

func (s *search) inExprs(list []ast.Expr) *resource {
	for _, e := range list {
		if r := s.inExpr(e); r != nil {
			return r
		}
	}
	return nil
}

func (s *search) inExpr(e ast.Expr) *resource {
	e = ast.Unparen(e)
	if e == nil || s.isPortable(e) || s.info.Types[e].IsType() {
		return nil
	}

	switch object := s.object(e).(type) {
	case *types.Var:
		if object.IsField() && object.Name() == "C" && object.Pkg().Path() == "time" {
			return s.inExpr(operand(e))
		}
		return s.inVariable(object, types.ExprString(e))
	case *types.Func:
		if object.Signature().Recv() != nil {
			if r := s.inExpr(operand(e)); r != nil {
				return r
			}
		}
		return s.inCode(s.bodies[object])
	}

	switch e := e.(type) {
	case *ast.FuncLit:
		return s.inClosure(e)
	case *ast.CallExpr:
		return s.inResult(e)
	case *ast.CompositeLit:
		return s.inExprs(e.Elts)
	case *ast.KeyValueExpr:
		return s.inExpr(e.Value)
	case *ast.UnaryExpr, *ast.SliceExpr:
		if inner := operand(e); inner != nil {
			return s.inExpr(inner)
		}
	}
	return s.inType(s.typeOf(e), types.ExprString(e))
}

// isPortable reports whether e works in any process although its type is that of a resource.
func (s *search) isPortable(e ast.Expr) bool {
	return s.isStandardStream(e) || s.info.Types[e].IsNil() || s.isCall(e, "time.AfterFunc", "net.Pipe")
}

func (s *search) inVariable(v *types.Var, path string) *resource {
	if s.finalized[v] && !s.timersOnly {
		return s.found("an object with a finalizer or cleanup", path)
	}
	t, values := v.Type().Underlying(), s.values[v.Origin()]
	if is[*types.Basic](t) || isPlainInterface(v.Type()) || !s.firstVisit(v) {
		return nil
	}
	if len(values) > 0 && !slices.ContainsFunc(values, func(e ast.Expr) bool { return !s.isPortable(e) }) {
		return nil
	}

	if r := s.inType(v.Type(), path); r != nil {
		return r
	}
	if r := s.inExprs(values); r != nil {
		if r.path == "" || !is[*types.Signature](t) {
			r.path = path
		}
		return r
	}
	return nil
}

// isPlainInterface reports whether t could hide a resource, but by custom does not.
func isPlainInterface(t types.Type) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && (fullName(named.Obj()) == "error" || hasPrefix(fullName(named.Obj()), "context."))
}

// inType does not look into channels: their values arrive after the goroutine has started.
func (s *search) inType(t types.Type, path string) *resource {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if s.isStandard(t.Obj()) { // their private fields are mostly nil: an http.Client has no socket yet
			if fullName(t.Obj()) == "sync/atomic.Pointer" && t.TypeArgs().Len() == 1 {
				return s.inType(t.TypeArgs().At(0), path)
			}
			return s.found(resourceOfType(fullName(t.Obj())), path)
		}
		if s.firstVisit(t) {
			return s.inType(t.Underlying(), path)
		}
	case *types.Pointer:
		return s.inType(t.Elem(), path)
	case *types.Slice:
		return s.inType(t.Elem(), path+"[…]")
	case *types.Array:
		return s.inType(t.Elem(), path+"[…]")
	case *types.Map:
		if r := s.inType(t.Key(), path); r != nil {
			return r
		}
		return s.inType(t.Elem(), path+"[…]")
	case *types.Struct:
		return s.inFields(t, path)
	}
	return nil
}

func (s *search) inFields(t *types.Struct, path string) *resource {
	// A timer deep within a message is seldom meant for the receiver.
	if s.timersOnly && s.depth > 0 {
		return nil
	}
	s.depth++
	defer func() { s.depth-- }()

	for field := range t.Fields() {
		if kind := field.Type().Underlying(); s.timersOnly && (is[*types.Map](kind) || is[*types.Slice](kind)) {
			continue
		}
		if r := s.inVariable(field, path+"."+field.Name()); r != nil {
			return r
		}
	}
	return nil
}

func (s *search) inResult(call *ast.CallExpr) *resource {
	if s.mapsWritableMemory(call) {
		return s.found("mapped memory", "")
	}
	name := s.calleeName(call)
	if r := s.found(resourceOfCall(name), ""); r != nil {
		return r
	}

	keepsArguments := s.info.Types[call.Fun].IsType() || name == "append" || hasPrefix(name,
		"bufio.New", "compress/gzip.New", "encoding/csv.New", "encoding/gob.New", "encoding/json.New", "encoding/xml.New",
		"io.LimitReader", "io.Multi", "io.New", "io.TeeReader", "log.New", "log/slog.New", "text/tabwriter.New")
	if keepsArguments {
		return s.inExprs(call.Args)
	}
	return s.inType(s.typeOf(call), types.ExprString(call))
}

// inClosure searches the variables that a literal captures, and then its code.
func (s *search) inClosure(literal *ast.FuncLit) *resource {
	for node := range ast.Preorder(literal.Body) {
		v := s.variable(node)
		if v == nil || v.IsField() || v.Kind() == types.PackageVar || declaredIn(v, literal) {
			continue
		}
		if r := s.inVariable(v, v.Name()); r != nil {
			return r
		}
	}
	return s.inCode(literal.Body)
}

// inCode searches the package variables that a function names, itself or through other functions.
func (s *search) inCode(body *ast.BlockStmt) (r *resource) {
	if body == nil || s.timersOnly || !s.firstVisit(body) {
		return nil
	}

	for node := range ast.Preorder(body) {
		switch object := s.object(node).(type) {
		case *types.Func:
			r = s.inCode(s.bodies[object])
		case *types.Var:
			if object.Kind() == types.PackageVar && !s.isStandard(object) {
				r = s.inVariable(object, object.Pkg().Name()+"."+object.Name())
			}
		default:
			r = s.inUseOfC(node)
		}
		if r != nil {
			return r
		}
	}
	return nil
}
