package duties

// This file turns the entries for a file into its marked text.

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"hash/fnv"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// A File is the source that Mark rewrites.
type File struct {
	Path string
	Text []byte

	Package Package
}

// A Package has what the files of a package declare. The zero value stands for a package of which nothing is known.
type Package struct {
	variables      map[string]bool
	pointerMethods map[[2]string]bool // by the names of the type and the method
}

// Add notes the declarations of one of the package's files.
func (p *Package) Add(file *ast.File) {
	if p.variables == nil {
		p.variables, p.pointerMethods = map[string]bool{}, map[[2]string]bool{}
	}

	for _, function := range Functions(file) {
		if function.Recv.NumFields() > 0 {
			if name := pointeeOf(function.Recv.List[0].Type); name != nil {
				p.pointerMethods[[2]string{name.Name, function.Name.Name}] = true
			}
		}
	}
	for _, declaration := range file.Decls {
		if group, ok := declaration.(*ast.GenDecl); ok && group.Tok == token.VAR {
			for _, spec := range group.Specs {
				for _, name := range spec.(*ast.ValueSpec).Names {
					p.variables[name.Name] = true
				}
			}
		}
	}
}

// A Request is an entry whose function has been found in a file.
type Request struct {
	Entry

	Declaration int    // counts the file's function declarations, from 0
	StoredName  string // of the function, such as main.chat.listen
}

// A mark is a site with what its entry says of it.
type mark struct {
	Site

	entry Entry
	name  string // the stored one
}

// A marker rewrites one file.
type marker struct {
	File

	positions *token.FileSet
	syntax    *ast.File
	marks     []*mark // in the order of the source
}

// Mark returns a file's text with the calls that record the duties of some entries. All of the file's code keeps its
// position. The error lists every entry that means nothing, or whose statement cannot be marked.
func Mark(file File, requests []Request) ([]byte, error) {
	m := &marker{File: file, positions: token.NewFileSet()}
	var err error
	if m.syntax, err = parser.ParseFile(m.positions, file.Path, file.Text, 0); err != nil {
		return nil, err
	}

	var faults []error
	functions := Functions(m.syntax)
	for _, r := range requests {
		if err := m.addMarks(r, functions[r.Declaration]); err != nil {
			faults = append(faults, fmt.Errorf("inherit: %s: %w", r.Entry, err))
		}
	}
	if len(faults) > 0 {
		return nil, errors.Join(faults...)
	}

	slices.SortStableFunc(m.marks, func(a, b *mark) int { return int(a.Node.Pos() - b.Node.Pos()) })
	return []byte(m.rewriteFile()), nil
}

// Check returns the reason why Mark would refuse an entry for a function of a file, or nil. text is the file's source.
func Check(e Entry, path string, text []byte, file *ast.File, function *ast.FuncDecl) error {
	_, err := Mark(File{Path: path, Text: text}, []Request{{Entry: e, Declaration: slices.Index(Functions(file), function)}})
	return err
}

// Functions returns the function declarations of a file.
func Functions(file *ast.File) (functions []*ast.FuncDecl) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			functions = append(functions, function)
		}
	}
	return functions
}

func (m *marker) addMarks(r Request, function *ast.FuncDecl) error {
	sites, err := Find(r.Entry, m.syntax, function)
	if err != nil {
		return err
	}

	for i, name := range m.nameSites(r, sites) {
		added := &mark{sites[i], r.Entry, name}
		if err := m.refuse(added); err != nil {
			return fmt.Errorf("%s: %w", m.place(added.Node), err)
		}

		switch at := slices.IndexFunc(m.marks, added.competesWith); {
		case at < 0:
			m.marks = append(m.marks, added)
		case m.marks[at].Node != added.Node:
			return fmt.Errorf("`%s` has the stored name %s too; choose another word", m.marks[at].entry, name)
		case m.marks[at].entry.Kind != r.Kind || m.marks[at].Since != added.Since:
			return fmt.Errorf("%s: `%s` means this statement too; remove one of the two", m.place(added.Node), m.marks[at].entry)
		}
	}
	return nil
}

// competesWith reports whether two marks would record a duty for one statement, or give two statements one name.
func (k *mark) competesWith(other *mark) bool {
	return k.name == other.name || k.Node == other.Node && (k.entry.Kind == With) == (other.entry.Kind == With)
}

// nameSites returns the stored names of an entry's sites. They depend on the text only if there are several.
func (m *marker) nameSites(r Request, sites []Site) []string {
	word := strings.ReplaceAll(r.Word, ".", "_")
	if word == "" {
		word = "_"
	}

	names, twins := make([]string, len(sites)), map[string][]int{}
	for i, site := range sites {
		if names[i] = fmt.Sprintf("%s.%s-%s", r.StoredName, r.Kind, word); len(sites) > 1 {
			names[i] += fmt.Sprintf("_%08x", digestOfTokens(m.source(site.Node.Pos(), site.Node.End())))
		}
		twins[names[i]] = append(twins[names[i]], i)
	}

	// One text may mean other things in another block. With the total in each name, no site inherits the name of one
	// that was removed.
	for indices := range maps.Values(twins) {
		for n := 0; n < len(indices) && len(indices) > 1; n++ {
			names[indices[n]] += fmt.Sprintf("_%dof%d", n+1, len(indices))
		}
	}
	return names
}

// digestOfTokens ignores comments and layout.
func digestOfTokens(text string) uint32 {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(text)), []byte(text), nil, 0)

	digest := fnv.New32a()
	for _, kind, literal := s.Scan(); kind != token.EOF; _, kind, literal = s.Scan() {
		if kind != token.SEMICOLON && kind != token.COMMA {
			digest.Write([]byte(kind.String() + " " + literal + ";"))
		}
	}
	return digest.Sum32()
}

func (m *marker) rewriteFile() string {
	var text strings.Builder
	done := m.syntax.Name.End()
	text.WriteString(m.source(m.syntax.FileStart, done))
	if !slices.ContainsFunc(m.syntax.Imports, func(spec *ast.ImportSpec) bool { return spec.Name.String() == runtimeName }) {
		text.WriteString(`; import ` + runtimeName + ` "runtime"`)
	}

	for _, function := range Functions(m.syntax) {
		if slices.ContainsFunc(m.marks, func(k *mark) bool { return k.Path[0] == function }) {
			text.WriteString(m.placed(done, function.Pos()) + m.rewriteFunction(function) + "; " + m.original(function))
			done = function.End()
		}
	}
	text.WriteString(m.placed(done, m.syntax.FileEnd))

	// Variables are initialised before any init function runs. A literal here would rename the package's others.
	name := fnv.New64a()
	name.Write([]byte(filepath.Base(m.Path)))
	fmt.Fprintf(&text, "\nvar _ = dgInherits%[1]x()\nfunc dgInherits%[1]x() bool { dgruntime.DGInherits = true; return true }\n", name.Sum64())
	return text.String()
}

// original returns a function as it was, under the blank name, for which Go makes no code. The woven compiler takes the
// stored names of the marked function's literals from here, by their positions, so the marks change none of those.
func (m *marker) original(function *ast.FuncDecl) string {
	body := function.Body.Lbrace + 1
	return m.placed(function.Pos(), function.Name.Pos()) + "_" + m.placed(function.Name.End(), body) +
		"const dgOriginal = true;" + m.placed(body, function.End())
}

func (m *marker) source(from, to token.Pos) string {
	file := m.positions.File(m.syntax.Package)
	return string(m.Text[file.Offset(from):file.Offset(to)])
}

// placed returns some source behind a directive that gives it its position, wherever it stands.
func (m *marker) placed(from, to token.Pos) string {
	position := m.positions.Position(from)
	return fmt.Sprintf(" /*line :%d:%d*/%s", position.Line, max(position.Column, 1), m.source(from, to))
}

func (m *marker) place(node ast.Node) string {
	position := m.positions.Position(node.Pos())
	return fmt.Sprintf("%s:%d", filepath.Base(position.Filename), position.Line)
}
