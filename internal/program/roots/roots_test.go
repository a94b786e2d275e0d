package roots

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const program = `package main
type server struct{ addr string; *sync.Mutex }
var store, other = 1, 2
const limit = 3
func one() *server { return nil }
func two() (*server, error) { return nil, nil }
func named() (s *server) { return }
func blank(p *server) (_ *server, err error) { return }
func (s *server) run() { var queue chan int }
func main() {
	if true { srv := 0 }
	srv, err := two() // a comment
	serve(srv)
} // no newline`

func mark(t *testing.T, names Names) (string, error) {
	path := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(path, []byte(program), 0o600); err != nil {
		t.Fatal(err)
	}
	files, err := Mark([]Package{{ImportPath: "example.com/cmd/shop", Name: "main", Dir: filepath.Dir(path), GoFiles: []string{"main.go"}}}, names)
	return string(files[path]), err
}

func TestMark(t *testing.T) {
	root := func(name string) Names {
		return Names{Roots: []string{name}, Fields: []string{"main.server.addr", "main.server.Mutex"}}
	}
	for want, names := range map[string]Names{
		`two(); dgruntime.DGNoteRoot("main.main.srv", &srv, false) //`: root("main.main.srv"),
		`func init() { dgruntime.DGNoteRoot("cmd/shop.other", &other`:  root("cmd/shop.other"),
		`one() (dgResult *server) {defer`:                              root("main.one"),
		`two() (dgResult *server, _ error) {defer`:                     root("main.two"),
		`("main.named", &s, true)`:                                     root("main.named"),
		`("main.blank", &dgResult_, true)`:                             root("main.blank"),
		`{dgruntime.DGNoteRoot("main.blank.p", &p, false); `:           root("main.blank.p"),
		`var queue chan int; dgruntime`:                                root("main.server.run.queue"),
		`run() {dgruntime.DGJoinHere()`:                                {Join: "main.server.run"},
		`{defer dgruntime.DGJoinAfter()(); defer dgruntime.DGNoteRoot`: {Roots: []string{"main.one"}, Settings: []string{"main.one", "main.other"}, Join: "after main.one"},
		`DGJoinHere(); serve(srv)`:                                     {Join: "main.go:13"},
	} {
		text, err := mark(t, names)
		if err == nil {
			_, err = parser.ParseFile(token.NewFileSet(), "", text, 0)
		}
		if err != nil || !strings.Contains(text, want) || !strings.HasSuffix(strings.Split(text, "\n")[12], "serve(srv)") {
			t.Errorf("%v: %v; want %s, and unchanged lines, in\n%s", names, err, want, text)
		}
	}
}

func TestMark_ListsAllFaults(t *testing.T) {
	_, err := mark(t, Names{
		Roots: []string{"srv", "main.stroe", "main.limit", "main.one", "shop.one"}, Fields: []string{"main.server.adr"}, Join: "main.go:14",
	})
	for _, want := range []string{"are main.main.srv,", "are main.store,", `"main.limit" matches nothing`, "shop.one is there twice", "are main.server.addr,", "join: "} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in %v", want, err)
		}
	}
}

func TestMark_HiddenNamesFieldsTypesAndRoots(t *testing.T) {
	names := Names{Roots: []string{"main.main.srv"}, Hidden: []string{"main.server.addr", "main.server", "main.main.srv"}}
	if _, err := mark(t, names); err != nil {
		t.Error(err)
	}

	for _, name := range []string{"main.server.adr", "shop.server.addr", "main.other"} { // the last is a variable, but no root
		names.Hidden = []string{name}
		if _, err := mark(t, names); err == nil || !strings.Contains(err.Error(), `hidden: "`+name+`" matches nothing`) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMark_InheritedBesideRoots(t *testing.T) {
	text, err := mark(t, Names{Roots: []string{"main.main.srv"}, Join: "main.go:13", Inherit: []string{"from serve in shop.main"}})
	if err != nil || strings.Count(text, "import dgruntime") != 1 || !strings.Contains(text, `DGOwe("main.main.from-serve"`) {
		t.Errorf("%v, in\n%s", err, text)
	}

	_, err = mark(t, Names{Inherit: []string{"defer leave in main.server.rn", "after serv in main.main"}})
	for _, want := range []string{`"main.server.rn" matches nothing in the program; the nearest names are main.server.run`, "the nearest words are serve"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in %v", want, err)
		}
	}
}

func TestMark_RefusesAJoinBeforeTheAssignmentOfARoot(t *testing.T) {
	_, err := mark(t, Names{Roots: []string{"main.main.srv"}, Settings: []string{"main.server.adr"}, Join: "after main.two"})
	for _, want := range []string{"main.go:12 assigns to the root main.main.srv", `settings: "main.server.adr" matches nothing`} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q in %v", want, err)
		}
	}
}
