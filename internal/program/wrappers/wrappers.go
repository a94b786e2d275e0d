// Package wrappers makes the connections of libraries act as closed in the copies of a server that have not opened them.
//
//	err := wrappers.Guard(pkg, overlay)
//
// A copy stores its changes before it writes to a socket, so the state nearly always has a library's connection in the
// middle of a write: a flag is set, a lock that is a channel is taken, a frame is half built. The library's code would
// panic or block on that in a successor. So each exported method that uses the socket and returns an error first tests
// whose socket it is, and returns net.ErrClosed for another copy's. The other methods see the stored fields.
//
// To store no fields would be simpler, but no library expects a zero connection. Only the streams of frameworks are
// stored that way, because they lead to the whole server, and all their methods get the test.
//
// InheritEnds lets a successor tell the program's stats handlers of gRPC that the connections of an ended copy have ended.
//
// The package knows only syntax, and decides by the structure of types: see structure.go.
//
// # Failures
//
// A file that cannot be read is an error. One that cannot be parsed is left to the compiler.
package wrappers

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/roots"
	"github.com/distgear/distgear/internal/woven/resources"
)

// A file is one parsed file of a library, with the text that is to be inserted.
type file struct {
	path       string
	text       []byte
	syntax     *ast.File
	positions  *token.File
	insertions []insertion
}

type insertion struct {
	at   token.Pos
	text string
}

// Guard adds the tests to a package of another module. overlay has the replaced files by their paths, and Guard both
// reads and extends it. All code keeps its position.
func Guard(p roots.Package, overlay map[string][]byte) error {
	if !slices.Contains(p.Imports, "net") && !slices.Contains(p.Imports, "crypto/tls") {
		return nil
	}
	files, err := parse(p, overlay)
	if err != nil {
		return err
	}

	l := newLibrary(files)
	isFramework := resources.IsFramework(p.ImportPath)
	for _, t := range l.structs {
		socket, isEmbedded := t.socket()
		switch {
		case isFramework && t.isStream():
			t.storeOnly(p.ImportPath)
			t.guard("DGIsStreamOfOtherCopy(%s)", func(function) bool { return true })
		case isFramework && isEmbedded && !ast.IsExported(t.name) && t.pointsToOwnType():
			t.storeOnly(p.ImportPath, socket)
			t.guard("DGIsStreamOfOtherCopy(%s)", function.returnsError)
		case isFramework && t.name == "State" && strings.HasPrefix(p.ImportPath, "github.com/gofiber/fiber"):
			t.reportChanges("the State of a fiber.App", "Set", "Delete", "Reset")
		case socket != "" && t.hasBuffer() && l.endsWithSocket(t, socket):
			users := l.usersOfSocket(t)
			t.guard("DGIsSocketOfOtherCopy(%s."+socket+")", func(f function) bool { return f.returnsError() && users[f.Name.Name] })
		}
	}

	for _, f := range files {
		if len(f.insertions) > 0 {
			overlay[f.path] = f.rewrite(`dgnet "net"`)
		}
	}
	return nil
}

func parse(p roots.Package, overlay map[string][]byte) (files []*file, err error) {
	positions := token.NewFileSet()
	for _, name := range p.GoFiles {
		f := &file{path: filepath.Join(p.Dir, name)}
		if f.text = overlay[f.path]; f.text == nil {
			if f.text, err = os.ReadFile(f.path); err != nil {
				return nil, err
			}
		}
		if f.syntax, err = parser.ParseFile(positions, f.path, f.text, parser.SkipObjectResolution); err == nil {
			f.positions = positions.File(f.syntax.Package)
			files = append(files, f)
		}
	}
	return files, nil
}

// storeOnly keeps all fields of a struct out of the state, but for some.
func (t *structType) storeOnly(importPath string, lasting ...string) {
	names := strings.Join(append([]string{importPath + "." + t.name}, lasting...), `", "`)
	t.file.append(`var _ = dgnet.DGStoreOnly("` + names + `")`)
}

// guard lets the wanted exported methods return early if a test of package net holds. In test, %s is the receiver.
func (t *structType) guard(test string, isWanted func(function) bool) {
	for _, m := range t.methods {
		receiver := m.Recv.List[0]
		if !m.Name.IsExported() || len(receiver.Names) == 0 || receiver.Names[0].Name == "_" || !isWanted(m) {
			continue
		}

		condition := "dgnet." + fmt.Sprintf(test, receiver.Names[0].Name)
		if _, isPointer := receiver.Type.(*ast.StarExpr); isPointer {
			condition = receiver.Names[0].Name + " != nil && " + condition
		}
		m.file.insert(m.Body.Lbrace+1, fmt.Sprintf(" if %s { return %s };", condition, m.closedResults("dgClosed_"+t.name+"_"+m.Name.Name)))
	}
}

// reportChanges lets some methods warn if they change a framework's container of the user's values, which is no state.
func (t *structType) reportChanges(container string, methods ...string) {
	for _, m := range t.methods {
		if names := m.Recv.List[0].Names; len(names) > 0 && slices.Contains(methods, m.Name.Name) {
			m.file.insert(m.Body.Lbrace+1, fmt.Sprintf(" dgnet.DGBeforeChangingFramework(%s, %q);", names[0].Name, container))
		}
	}
}

// closedResults returns an expression for the results of a closed connection's method. It declares a function for them,
// because the method's parameters may hide the names of their types.
func (f function) closedResults(name string) string {
	if f.Type.Results.NumFields() == 0 {
		return ""
	}

	var results []string
	var body string
	for _, field := range f.Type.Results.List {
		for range max(len(field.Names), 1) {
			result := fmt.Sprint("dgResult", len(results))
			results = append(results, result+" "+f.file.source(field.Type))
			switch f.file.nameOfType(field.Type) {
			case "error":
				body += result + " = dgnet.ErrClosed; "
			case "context.Context":
				body += result + " = dgnet.DGEndedContext(); "
			}
		}
	}
	f.file.append(fmt.Sprintf("func %s() (%s) { %sreturn }", name, strings.Join(results, ", "), body))
	return name + "()"
}

func (f *file) source(n ast.Node) string {
	return string(f.text[f.positions.Offset(n.Pos()):f.positions.Offset(n.End())])
}

// insert adds text within a line, and a directive that restores the column. The stored names of literals depend on that.
func (f *file) insert(at token.Pos, text string) {
	position := f.positions.Position(at)
	f.insertions = append(f.insertions, insertion{at, fmt.Sprintf("%s/*line :%d:%d*/", text, position.Line, max(position.Column, 1))})
}

func (f *file) append(declaration string) {
	f.insertions = append(f.insertions, insertion{f.syntax.FileEnd, "\n" + declaration + "\n"})
}

func (f *file) rewrite(imports string) []byte {
	insertions := append(f.insertions, insertion{f.syntax.Name.End(), "; import (" + imports + ")"})
	slices.SortStableFunc(insertions, func(a, b insertion) int { return cmp.Compare(a.at, b.at) })

	text := slices.Clone(f.text)
	for _, in := range slices.Backward(insertions) {
		text = slices.Insert(text, f.positions.Offset(in.at), []byte(in.text)...)
	}
	return text
}
