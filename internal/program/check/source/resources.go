package source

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
	ATimer  = resources.Timer
	ATicker = resources.Ticker
)

// ResourceOfType names the resource that the values of a type are, or returns "".
func ResourceOfType(name string) string { return resources.OfType(name).Finding }

// resourceOfCall names the resource that a function returns under an ordinary type, or returns "".
func resourceOfCall(name string) string {
	switch name {
	case "time.After":
		return ATimer
	case "time.Tick":
		return ATicker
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
func (x *Index) mapsWritableMemory(call *ast.CallExpr) bool {
	const protWrite = 2 // on Linux

	if !x.IsCall(call, "syscall.Mmap", "golang.org/x/sys/unix.Mmap") || len(call.Args) != 5 {
		return false
	}
	value := x.Info.Types[call.Args[3]].Value
	if value == nil {
		return false
	}
	protection, _ := constant.Int64Val(constant.ToInt(value))
	return protection&protWrite != 0
}

// Resource is something that belongs to one process.
type Resource struct {
	What string // "a socket"
	path string // how the source reaches it: "server.conn"; empty if it has no name

	Optional bool // it is in a field, which may never be set
}

func (r *Resource) String() string {
	if r.path == "" {
		return r.What
	}
	return r.What + " (" + r.path + ")"
}

// Search looks for the first resource that some expressions reach. Its methods return nil if there
// is none, and for what the search has visited before.
type Search struct {
	*Index
	visited    map[any]bool // variables, named types and function bodies
	TimersOnly bool         // ignore other resources, and the package variables that code names
	OfRun      bool         // note the resources that members use by calls to home, and go on
	AtHome     *Resource    // the first of those
	depth      int          // the number of structs that the search is within
}

// NewSearch returns a search that has visited nothing.
func (x *Index) NewSearch() *Search { return &Search{Index: x, visited: map[any]bool{}} }

func (s *Search) firstVisit(key any) bool {
	first := !s.visited[key]
	s.visited[key] = true
	return first
}

func (s *Search) found(what, path string) *Resource {
	if what == "" || s.TimersOnly && what != ATimer && what != ATicker {
		return nil
	}

	r := &Resource{What: what, path: path, Optional: s.depth > 0}
	if s.OfRun && (what == ATimer || what == ATicker || what == resources.Pool) {
		s.AtHome = cmp.Or(s.AtHome, r)
		return nil
	}
	return r
}

// InExprs returns the first resource that some expressions lead to, or nil.
func (s *Search) InExprs(list []ast.Expr) *Resource {
	for _, e := range list {
		if r := s.InExpr(e); r != nil {
			return r
		}
	}
	return nil
}

// InExpr returns a resource that e leads to, or nil.
func (s *Search) InExpr(e ast.Expr) *Resource {
	e = ast.Unparen(e)
	if e == nil || s.isPortable(e) || s.Info.Types[e].IsType() {
		return nil
	}

	switch object := s.Object(e).(type) {
	case *types.Var:
		if object.IsField() && object.Name() == "C" && object.Pkg().Path() == "time" {
			return s.InExpr(Operand(e))
		}
		return s.inVariable(object, types.ExprString(e))
	case *types.Func:
		if object.Signature().Recv() != nil {
			if r := s.InExpr(Operand(e)); r != nil {
				return r
			}
		}
		return s.inCode(s.Bodies[object])
	}

	switch e := e.(type) {
	case *ast.FuncLit:
		return s.inClosure(e)
	case *ast.CallExpr:
		return s.inResult(e)
	case *ast.CompositeLit:
		return s.InExprs(e.Elts)
	case *ast.KeyValueExpr:
		return s.InExpr(e.Value)
	case *ast.UnaryExpr, *ast.SliceExpr:
		if inner := Operand(e); inner != nil {
			return s.InExpr(inner)
		}
	}
	return s.InType(s.TypeOf(e), types.ExprString(e))
}

// isPortable reports whether e works in any process although its type is that of a resource.
func (s *Search) isPortable(e ast.Expr) bool {
	return s.IsStandardStream(e) || s.Info.Types[e].IsNil() || s.IsCall(e, "time.AfterFunc", "net.Pipe")
}

func (s *Search) inVariable(v *types.Var, path string) *Resource {
	if s.finalized[v] && !s.TimersOnly {
		return s.found("an object with a finalizer or cleanup", path)
	}
	t, values := v.Type().Underlying(), s.Values[v.Origin()]
	if Is[*types.Basic](t) || IsPlainInterface(v.Type()) || !s.firstVisit(v) {
		return nil
	}
	if len(values) > 0 && !slices.ContainsFunc(values, func(e ast.Expr) bool { return !s.isPortable(e) }) {
		return nil
	}

	if r := s.InType(v.Type(), path); r != nil {
		return r
	}
	if r := s.InExprs(values); r != nil {
		if r.path == "" || !Is[*types.Signature](t) {
			r.path = path
		}
		return r
	}
	return nil
}

// IsPlainInterface reports whether t could hide a resource, but by custom does not.
func IsPlainInterface(t types.Type) bool {
	named, ok := types.Unalias(t).(*types.Named)
	return ok && (FullName(named.Obj()) == "error" || HasPrefix(FullName(named.Obj()), "context."))
}

// InType does not look into channels: their values arrive after the goroutine has started.
func (s *Search) InType(t types.Type, path string) *Resource {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		if s.IsStandard(t.Obj()) { // their private fields are mostly nil: an http.Client has no socket yet
			if FullName(t.Obj()) == "sync/atomic.Pointer" && t.TypeArgs().Len() == 1 {
				return s.InType(t.TypeArgs().At(0), path)
			}
			return s.found(ResourceOfType(FullName(t.Obj())), path)
		}
		if s.firstVisit(t) {
			return s.InType(t.Underlying(), path)
		}
	case *types.Pointer:
		return s.InType(t.Elem(), path)
	case *types.Slice:
		return s.InType(t.Elem(), path+"[…]")
	case *types.Array:
		return s.InType(t.Elem(), path+"[…]")
	case *types.Map:
		if r := s.InType(t.Key(), path); r != nil {
			return r
		}
		return s.InType(t.Elem(), path+"[…]")
	case *types.Struct:
		return s.inFields(t, path)
	}
	return nil
}

func (s *Search) inFields(t *types.Struct, path string) *Resource {
	// A timer deep within a message is seldom meant for the receiver.
	if s.TimersOnly && s.depth > 0 {
		return nil
	}
	s.depth++
	defer func() { s.depth-- }()

	for field := range t.Fields() {
		if kind := field.Type().Underlying(); s.TimersOnly && (Is[*types.Map](kind) || Is[*types.Slice](kind)) {
			continue
		}
		if r := s.inVariable(field, path+"."+field.Name()); r != nil {
			return r
		}
	}
	return nil
}

func (s *Search) inResult(call *ast.CallExpr) *Resource {
	if s.mapsWritableMemory(call) {
		return s.found("mapped memory", "")
	}
	name := s.CalleeName(call)
	if r := s.found(resourceOfCall(name), ""); r != nil {
		return r
	}

	keepsArguments := s.Info.Types[call.Fun].IsType() || name == "append" || HasPrefix(name,
		"bufio.New", "compress/gzip.New", "encoding/csv.New", "encoding/gob.New", "encoding/json.New", "encoding/xml.New",
		"io.LimitReader", "io.Multi", "io.New", "io.TeeReader", "log.New", "log/slog.New", "text/tabwriter.New")
	if keepsArguments {
		return s.InExprs(call.Args)
	}
	return s.InType(s.TypeOf(call), types.ExprString(call))
}

// inClosure searches the variables that a literal captures, and then its code.
func (s *Search) inClosure(literal *ast.FuncLit) *Resource {
	for node := range ast.Preorder(literal.Body) {
		v := s.Variable(node)
		if v == nil || v.IsField() || v.Kind() == types.PackageVar || DeclaredIn(v, literal) {
			continue
		}
		if r := s.inVariable(v, v.Name()); r != nil {
			return r
		}
	}
	return s.inCode(literal.Body)
}

// inCode searches the package variables that a function names, itself or through other functions.
func (s *Search) inCode(body *ast.BlockStmt) (r *Resource) {
	if body == nil || s.TimersOnly || !s.firstVisit(body) {
		return nil
	}

	for node := range ast.Preorder(body) {
		switch object := s.Object(node).(type) {
		case *types.Func:
			r = s.inCode(s.Bodies[object])
		case *types.Var:
			if object.Kind() == types.PackageVar && !s.IsStandard(object) {
				r = s.inVariable(object, object.Pkg().Name()+"."+object.Name())
			}
		default:
			r = s.InUseOfC(node)
		}
		if r != nil {
			return r
		}
	}
	return nil
}
