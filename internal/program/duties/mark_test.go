package duties

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// markText marks a function with some text as its body.
func markText(text string, entries ...string) (string, error) {
	var requests []Request
	for _, entry := range entries {
		e, err := Parse(entry + " in main.f")
		if err != nil {
			return "", err
		}
		requests = append(requests, Request{Entry: e, StoredName: "main.f"})
	}
	marked, err := Mark(File{Path: "f.go", Text: []byte("package main; import \"time\"\nfunc f() {\n" + text + "\n}")}, requests)
	return string(marked), err
}

// buildProgram compiles testdata/program with another main.go, in which package fake stands for the woven packages.
func buildProgram(t *testing.T, text []byte) string {
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("testdata/program")); err != nil {
		t.Fatal(err)
	}
	source := strings.NewReplacer(`dgruntime "runtime"`, `dgruntime "program/fake"`, `clock "time"`, `clock "program/fake"`).Replace(string(text))
	if err := os.WriteFile(filepath.Join(folder, "main.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}

	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", "program")
	build.Dir = folder
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, output, regexp.MustCompile(` /\*line .*?\*/`).ReplaceAllString(source, ""))
	}
	return filepath.Join(folder, "program")
}

func runProgram(t *testing.T, program string, arguments ...string) string {
	output, err := exec.CommandContext(t.Context(), program, arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return string(output)
}

func TestMark_KeepsTheProgramAndGivesHeirsItsWork(t *testing.T) {
	text, err := os.ReadFile("testdata/program/main.go")
	if err != nil {
		t.Fatal(err)
	}
	syntax, err := parser.ParseFile(token.NewFileSet(), "", text, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}

	var requests []Request
	var ofHeirs string
	for i, function := range Functions(syntax) {
		if comment, isCase := strings.CutPrefix(function.Doc.Text(), "inherit: "); isCase {
			entries, ofHeir, _ := strings.Cut(comment, "\nheir: ")
			ofHeirs += ofHeir
			for entry := range strings.SplitSeq(entries, ",") {
				e, err := Parse(entry + " in main.f")
				if err != nil {
					t.Fatal(err)
				}
				requests = append(requests, Request{e, i, "main." + function.Name.Name})
			}
		}
	}
	file := File{Path: "main.go", Text: text}
	file.Package.Add(syntax)
	marked, err := Mark(file, requests)
	if err != nil {
		t.Fatal(err)
	}

	if count := strings.Count(string(marked), "dgReceiver.rename"); count != 2 {
		t.Errorf("%d calls of a pointer's method need no method value, want the deferred one and the heir's", count)
	}

	program := buildProgram(t, marked)
	if got, want := runProgram(t, program), runProgram(t, buildProgram(t, text)); got != want {
		t.Errorf("the marked program says\n%s\nand the plain one\n%s", got, want)
	}
	if got := regexp.MustCompile(`_[0-9a-f]{8}`).ReplaceAllString(runProgram(t, program, "die"), "_"); got != ofHeirs {
		t.Errorf("the heirs say\n%s\nwant\n%s", got, ofHeirs)
	}
}

func TestMark_Refusals(t *testing.T) {
	for _, c := range []struct{ text, entries, want string }{
		{"defer leave(x)", "defer laeve", "no defer statement of the function contains laeve; the nearest words are leave, x"},
		{"defer leave(x)", "go leave", "the function has no go statement"},
		{"defer leave(x); add()", "defer leave since add", "no earlier statement contains add"},
		{"wait()", "after wait", "f.go:3: no statement follows"},
		{"err := wait(); log(err)", "after wait", "use err, which it declares; write from"},
		{"again: wait(); goto again", "from wait", "the goto at f.go:3"},
		{"again: add(); wait(); goto again", "after wait", "the goto at f.go:3"},
		{"wait(); type t int", "after wait", "declares the type t"},
		{"add(); x := 1; defer leave(x)", "defer leave since add", "x does not exist yet"},
		{"add(); defer leave(name())", "defer leave since add", "would have to evaluate name()"},
		{"add(); if time.AfterFunc(1, g) != nil {}", "timer g since add", "a statement of its own"},
		{"go serve()", "go serve,timer serve", "`go serve in main.f` means this statement too"},
	} {
		if _, err := markText(c.text, strings.Split(c.entries, ",")...); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, in %s: %v, want %q", c.entries, c.text, err, c.want)
		}
	}
}

func TestMark_StoredNames(t *testing.T) {
	namesIn := func(text, entry string) []string {
		marked, err := markText(text, entry)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(`dgName = "[^"]+"`).FindAllString(marked, -1)
	}

	if names := namesIn("defer other(); defer s.room.leave()", "defer room.leave"); len(names) != 1 || names[0] != `dgName = "main.f.defer-room_leave"` {
		t.Errorf("one site: %q", names)
	}

	before, after := namesIn("defer leave(a); defer leave(b)", "defer leave"), namesIn("defer leave(c)\ndefer leave(\nb, // moved\n)", "defer leave")
	if before[1] != after[1] || before[0] == after[0] || before[0] == before[1] {
		t.Errorf("several sites: %q, and after an edit of the first %q", before, after)
	}
	if twins := namesIn("{ defer leave(a) }; defer leave(a)", "defer leave"); twins[0] == twins[1] {
		t.Errorf("sites with one text: %q", twins)
	}
}

func TestFind_SelectsTheInnermostCandidate(t *testing.T) {
	const text = `package main; import "time"
func f() {
	defer wg.Done()
	go func() {
		time.AfterFunc(d, remove)
		sleep()
	}()
	<-ctx.Done()
}`
	positions := token.NewFileSet()
	syntax, err := parser.ParseFile(positions, "", text, 0)
	if err != nil {
		t.Fatal(err)
	}

	for entry, line := range map[Entry]int{
		{Kind: Timer, Word: "remove"}: 5, {Kind: Timer, Word: "sleep"}: 4, {Kind: Go, Word: "remove"}: 4,
		{Kind: After, Word: "Done"}: 8, {Kind: From, Word: "sleep"}: 6, {Kind: Defer}: 3,
	} {
		sites, err := Find(entry, syntax, syntax.Decls[1].(*ast.FuncDecl))
		if err != nil || len(sites) != 1 || positions.Position(sites[0].Node.Pos()).Line != line {
			t.Errorf("%s: %d sites, %v; want one, in line %d", entry, len(sites), err, line)
		}
	}
}
