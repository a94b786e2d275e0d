package patch

import (
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

func TestEdits(t *testing.T) {
	for _, test := range []struct {
		name          string
		edit          Edit
		before, after string
	}{
		{
			"AtStart names the receiver and the parameters", AtStart("T.f", "hook($0, $3, $1)"),
			"func f() {}\nfunc (t *T[K]) f(a, b int, c K) {\n}",
			"func f() {}\nfunc (t *T[K]) f(a, b int, c K) { hook(t, c, a);\n}",
		},
		{
			"BeforeCall finds statements only", BeforeCall("f", "g|h", "hook($1)"),
			"func f(a bool) { g(); if a { x.h() }; _ = g(); gh() }",
			"func f(a bool) { hook(a); g(); if a { hook(a); x.h() }; _ = g(); gh() }",
		},
		{
			"AfterCall", AfterCall("f", "g", "hook()"),
			"func f() {\ng(1,\n2) // comment\n}",
			"func f() {\ng(1,\n2); hook() // comment\n}",
		},
		{
			"Redirect changes calls in one function", Redirect("f", "g", "other"),
			"func f() { _ = g(x.g(), g) }\nfunc h() { g() }",
			"func f() { _ = other(x.other(), g) }\nfunc h() { g() }",
		},
		{
			"FilterLoad", FilterLoad("f", "a", "g"),
			"func f() { _ = x.a.Load() + x.aa.Load(); x.a.Store(1) }",
			"func f() { _ = g(x.a.Load()) + x.aa.Load(); x.a.Store(1) }",
		},
		{
			"AfterVar", AfterVar("f", "b", "b = 1"),
			"func f() {\nvar a int\nvar b int\n}",
			"func f() {\nvar a int\nvar b int; b = 1\n}",
		},
		{
			"Wrap leaves the callers", Wrap("T.g", "f"),
			"func f() { f() }\nfunc (T) g() {}",
			"func fNative() { f() }\nfunc (T) gNative() {}",
		},
		{
			"Delete takes the directives too", Delete("f", "g"),
			"// f is gone.\n//go:nosplit\nfunc f() {\n}\nfunc g()\nfunc h() {}",
			"\n\n\n\n\nfunc h() {}",
		},
		{
			"ReplaceMethods", ReplaceMethods("T", "Kept"),
			"func (T) Added() {}\nfunc (T) Kept() {}\nfunc (T) private() {}\nfunc (TT) Other() {}",
			"func (T) _() {}\nfunc (T) Kept() {}\nfunc (T) private() {}\nfunc (TT) Other() {}",
		},
		{
			"ReplaceFileOf", ReplaceFileOf("added"),
			"import \"os\"\nfunc added() {\nos.Exit(1)\n}",
			"\n\n\n",
		},
		{
			"AddField behind a field", AddField("T", "b", "x int"),
			"type T struct {\na, b int `tag` // comment\nc int\n}",
			"type T struct {\na, b int `tag`; x int // comment\nc int\n}",
		},
		{
			"AddField at the end", AddField("T", "", "x, y int"),
			"type (\nU struct{ a int }\nT struct{ U; a int }\n)",
			"type (\nU struct{ a int }\nT struct{ U; a int; x, y int }\n)",
		},
		{
			"Forward without results", Forward("T", "$0.owner", "run", "Kept"),
			"func (t T) F() {}\nfunc (t T) Kept() {}",
			"func (t T) F() { if place := t.owner; place != 0 { t := t; run(place, func() { t.F() }); return  };}\nfunc (t T) Kept() {}",
		},
		{
			"Forward with results", Forward("T", "$0.owner", "run"),
			"func (t T) F(a int) (x, y []byte) { return }",
			"func (t T) F(a int) (x, y []byte) { if place := t.owner; place != 0 { t, a := t, a; var result0 []byte; var result1 []byte; " +
				"run(place, func() { result0, result1 = t.F(a) }); return result0, result1 }; return }",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			changed, err := apply(t, map[string]string{"p.go": test.before}, test.edit)
			if err != nil {
				t.Fatal(err)
			}

			got := changed["p.go"]
			if got != test.after {
				t.Errorf("got\n%s\nwant\n%s", got, test.after)
			}
			if strings.Count(got, "\n") != strings.Count(test.before, "\n") {
				t.Error("lines have moved")
			}
			if _, err := parser.ParseFile(token.NewFileSet(), "p.go", clause+got, 0); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestEdits_ReportEveryMissingName(t *testing.T) {
	const text = "type T struct{ a int }\ntype N int\nfunc (T) New() {}\nfunc f(a int) { g() }\nfunc added()"
	edits := []Edit{Wrap("f")} // this one succeeds
	var want []string
	for _, test := range []struct {
		edit  Edit
		fault string
	}{
		{AtStart("T.f", ""), "func T.f not found"},
		{AtStart("added", ""), "func added has no body"},
		{AtStart("f", "hook($2)"), "parameter 2 of func f not found"},
		{BeforeCall("f", "g", "hook($0)"), "parameter 0 of func f not found"},
		{BeforeCall("f", "h", ""), "call of h not found in func f"},
		{AfterCall("f", "h|i", ""), "call of h|i not found in func f"},
		{Redirect("f", "j", "other"), "call of j not found in func f"},
		{AfterVar("f", "v", ""), "var v not found in func f"},
		{Wrap("one", "two"), "func one not found\nfunc two not found"},
		{Delete("three"), "func three not found"},
		{ReplaceMethods("T"), "func T.New is new, and its replacement is missing"},
		{ReplaceMethods("N"), "methods of N not found"},
		{ReplaceFileOf("four"), "func four not found"},
		{ReplaceFileOf("added"), "func T.New is new, and its replacement is missing\nfunc f is new, and its replacement is missing"},
		{AddField("T", "b", "x int"), "field T.b not found"},
		{AddField("N", "", "x int"), "struct N not found"},
		{Forward("U", "1", "run"), "methods of U not found"},
	} {
		edits, want = append(edits, test.edit), append(want, test.fault)
	}

	changed, err := apply(t, map[string]string{"p.go": text}, edits...)
	if want := strings.Join(want, "\n"); err == nil || err.Error() != want {
		t.Errorf("got\n%v\nwant\n%s", err, want)
	}
	if len(changed) > 0 {
		t.Errorf("changed despite the faults: %q", changed)
	}
}
