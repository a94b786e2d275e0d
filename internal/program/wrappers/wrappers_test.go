package wrappers

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/roots"
)

const preamble = `package lib
import ("bufio"; "context"; "io"; "net"; "sync"; "example.com/lib/hub")
func (c *Conn) Send(net string) (n, m int, err error) { return c.flush() }
func (c *Conn) flush() (int, int, error) { _, err := c.conn.Write(nil); return 0, 0, err }
func (c *Conn) Name() (string, error) { return c.name, nil }
func (c *Conn) Reset() { c.conn.Close() }
`

func guarded(t *testing.T, importPath, source string) string {
	overlay := map[string][]byte{"/lib/lib.go": []byte(source)}
	if err := Guard(roots.Package{ImportPath: importPath, Dir: "/lib", GoFiles: []string{"lib.go"}, Imports: []string{"net"}}, overlay); err != nil {
		t.Fatal(err)
	}
	return string(overlay["/lib/lib.go"])
}

// guardedMethods returns the names of the methods that begin with a test.
func guardedMethods(t *testing.T, source string) string {
	file, err := parser.ParseFile(token.NewFileSet(), "", source, 0)
	if err != nil {
		t.Fatalf("%v, in\n%s", err, source)
	}

	var names []string
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Recv != nil && len(f.Body.List) > 0 && mentions(f.Body.List[0], "dgnet") {
			names = append(names, f.Name.Name)
		}
	}
	return strings.Join(names, " ")
}

func TestGuard_DecidesByStructure(t *testing.T) {
	for name, c := range map[string]struct{ fields, rest, want string }{
		"a connection":             {"conn net.Conn; buf []byte", "", "Send"},
		"behind an interface":      {"conn io.ReadWriteCloser; r *bufio.Reader", "", "Send"},
		"with parts and callbacks": {"conn net.Conn; buf []byte; w *writer; onPong func([]byte)", "type writer struct{ c *Conn; header map[string]string }", "Send"},
		"with a channel as a lock": {"conn net.Conn; buf []byte; mu chan struct{}", "func (c *Conn) Begin() error { <-c.mu; return nil }", "Send Begin"},

		"without a socket":      {"conn io.Writer; buf []byte", "", ""},
		"without a buffer":      {"conn net.Conn", "", ""},
		"that connects again":   {"conn net.Conn; buf []byte", "func (c *Conn) attach(to net.Conn) { c.conn = to }", ""},
		"with inherited work":   {"conn net.Conn; buf []byte", "func (c *Conn) run() { dgruntime.DGOwe() }", ""},
		"in a table":            {"conn net.Conn; buf []byte; s *server", "type server struct{ all map[*Conn]bool }", ""},
		"in a variable":         {"conn net.Conn; buf []byte", "var all = map[string]*Conn{}", ""},
		"of a default server":   {"conn net.Conn; buf []byte", "var s = newServer(); type server struct{ all []*Conn }", ""},
		"with a server's lock":  {"conn net.Conn; buf []byte; s *server", "type server struct{ mu sync.Mutex; online int }", ""},
		"with a server's queue": {"conn net.Conn; buf []byte; s *server", "type server struct{ left chan string }", ""},
		"of another's server":   {"conn net.Conn; buf []byte; s *hub.Hub", "", ""},
		"with a callback":       {"conn net.Conn; buf []byte; onClose func(error)", "", ""},
		"with a handler":        {"conn net.Conn; buf []byte; h handler", "type handler interface{ Closed(*Conn) }", ""},
		"with a cancellation":   {"conn net.Conn; buf []byte; cancel context.CancelFunc", "", ""},
	} {
		source := preamble + "type Conn struct{ name string; " + c.fields + " }\n" + c.rest
		if got := guardedMethods(t, guarded(t, "example.com/lib", source)); got != c.want {
			t.Errorf("a struct %s: the guarded methods are %q, want %q", name, got, c.want)
		}
	}
}

func TestGuard_StoresNoServerOfAFramework(t *testing.T) {
	const source = `package lib
import ("context"; "net")
type stream struct{ ctx context.Context }
func (s *stream) SendMsg(m any) error { return nil }
func (s *stream) Context() context.Context { return s.ctx }
func (s *stream) SetTrailer() { s.ctx = nil }
type hijacked struct{ net.Conn; s *Server }
func (h *hijacked) Close() error { return h.s.release(h) }
type Server struct{ net.Conn; next *Server }`

	text := guarded(t, "google.golang.org/grpc", source)
	if got := guardedMethods(t, text); got != "SendMsg Context SetTrailer Close" {
		t.Errorf("the guarded methods are %q", got)
	}
	want := []string{`DGStoreOnly("google.golang.org/grpc.stream")`, `DGStoreOnly("google.golang.org/grpc.hijacked", "Conn")`}
	if got := regexp.MustCompile(`DGStoreOnly.*`).FindAllString(text, -1); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if text := guarded(t, "example.com/lib", source); text != source {
		t.Errorf("a library that is no framework has become\n%s", text)
	}
}

func TestGuard_KeepsPositions(t *testing.T) {
	source := preamble + "type Conn struct{ conn net.Conn; buf []byte }"
	positionOfLastStatement := func(text string) string {
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, "lib.go", text, 0)
		if err != nil {
			t.Fatal(err)
		}
		body := file.Decls[slices.IndexFunc(file.Decls, func(d ast.Decl) bool { _, ok := d.(*ast.FuncDecl); return ok })].(*ast.FuncDecl).Body.List
		return positions.Position(body[len(body)-1].Pos()).String()
	}
	if got, want := positionOfLastStatement(guarded(t, "example.com/lib", source)), positionOfLastStatement(source); got != want {
		t.Errorf("the statement is at %s, want %s", got, want)
	}
}
