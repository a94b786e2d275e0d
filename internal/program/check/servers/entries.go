package servers

// This file turns marks into entries of the key inherit, and entries into marks.

import (
	"cmp"
	"errors"
	"go/ast"
	"go/types"
	"os"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// A listing is a mark that the settings have.
type listing struct {
	mark
	entry duties.Entry
	since ast.Stmt // nil if the entry has none
}

// contradicts reports whether two listings ask for different duties at one statement, which the build refuses.
func (l listing) contradicts(other listing) bool {
	return l.node == other.node && l.kind != duties.With && other.kind != duties.With && (l.kind != other.kind || l.since != other.since)
}

// findListings returns the marks that some entries mean. checkNames has refused the entries that the build would.
func (s *server) findListings(entries []string) (listings []listing) {
	for _, text := range entries {
		entry, err := duties.Parse(text)
		if err != nil {
			continue
		}
		file, declaration := s.functionNamed(entry.Function)
		if declaration == nil {
			continue
		}
		sites, _ := duties.Find(entry, file, declaration)
		for _, site := range sites {
			listings = append(listings, listing{mark{entry.Kind, site.Node}, entry, site.Since})
		}
	}
	return listings
}

// checkEntry returns the reason why the build cannot mark what an entry means in a function, or nil.
func (s *server) checkEntry(entry duties.Entry, file *ast.File, function *ast.FuncDecl) error {
	path := s.Fset.File(file.FileStart).Name()
	text, err := os.ReadFile(cmp.Or(s.Replaced[path], path))
	if err != nil {
		return err
	}
	if err := duties.Check(entry, path, text, file, function); err != nil {
		// The user has not written this entry, so the reason goes without the entry, its place and its remedy.
		reason, _, _ := strings.Cut(strings.TrimPrefix(err.Error(), "inherit: "+entry.String()+": "), "; ")
		_, reason, _ = strings.Cut(reason, ": ")
		return errors.New(cmp.Or(reason, err.Error()))
	}
	return nil
}

// functionNamed returns the declaration that the settings mean by a name, with its file, or nil. Of a package's several
// functions init that is the first, as in the build.
func (s *server) functionNamed(name string) (*ast.File, *ast.FuncDecl) {
	for _, pkg := range s.Packages {
		for _, file := range pkg.Files {
			for _, decl := range file.Decls {
				function, ok := decl.(*ast.FuncDecl)
				if ok && strings.HasSuffix(name, function.Name.Name) && namesMatch(name, pkg.Types, withoutPackage(s.Info.Defs[function.Name])) {
					return file, function
				}
			}
		}
	}
	return nil, nil
}

// entryFor returns the entry that means a mark and nothing else. hint is the node whose name should be the word. If there
// are sinces, the entry names the first of them that can be named.
func (f *debtFinder) entryFor(m mark, hint ast.Node, sinces []ast.Stmt) (duties.Entry, error) {
	var file *ast.File
	var declaration *ast.FuncDecl
	for n := m.node; n != nil; n = f.Parents[n] {
		if function, ok := n.(*ast.FuncDecl); ok {
			declaration, file = function, f.Parents[n].(*ast.File)
		}
	}
	if declaration == nil {
		return duties.Entry{}, errors.New("it is not in a declared function")
	}

	object := f.Object(declaration.Name)
	entry := duties.Entry{Kind: m.kind, Function: f.packageNameOf(object.Pkg()) + "." + withoutPackage(object)}
	if _, named := f.functionNamed(entry.Function); named != declaration {
		return entry, errors.New("an earlier function is called " + entry.Function + " too")
	}
	if entry.Word = f.wordOf(m, hint, duties.SitesByWord(m.kind, file, declaration)); entry.Word == "" {
		return entry, errors.New("it has no word of its own")
	}

	for _, since := range sinces {
		via, _ := f.toChange.first(since)
		for _, word := range f.wordsFor(since, via) {
			bridged := entry
			bridged.Since = word
			sites, _ := duties.Find(bridged, file, declaration) // an entry that means nothing is passed over
			isRight := func(s duties.Site) bool { return s.Node == m.node && s.Since == since }
			if slices.ContainsFunc(sites, isRight) && f.checkEntry(bridged, file, declaration) == nil {
				return bridged, nil
			}
		}
	}
	return entry, f.checkEntry(entry, file, declaration)
}

// wordOf returns the word that means a mark and the fewest other statements, or "". Statements that no word tells apart
// are alike, and share their entry.
func (f *debtFinder) wordOf(m mark, hint ast.Node, sitesByWord map[string][]duties.Site) (best string) {
	isMark := func(s duties.Site) bool { return s.Node == m.node }

	// The rest of one statement would include the other.
	overlaps := func(s duties.Site) bool {
		return (m.kind == duties.After || m.kind == duties.From) && s.Node != m.node && f.Parents[s.Node] == f.Parents[m.node]
	}

	for _, word := range f.wordsFor(m.node, hint) {
		sites := sitesByWord[word]
		if slices.ContainsFunc(sites, isMark) && !slices.ContainsFunc(sites, overlaps) && (best == "" || len(sites) < len(sitesByWord[best])) {
			best = word
		}
	}
	return best
}

// wordsFor returns the words of a statement, the most telling first: that of the hint, those of its calls and fields, and the rest.
func (f *debtFinder) wordsFor(statement, hint ast.Node) (words []string) {
	if call, ok := statement.(*ast.CallExpr); ok && !source.Is[*ast.ExprStmt](f.Parents[call]) {
		statement = f.Parents[call]
	}
	if hint != nil && source.Contains(statement, hint) {
		words = f.namesIn(hint)
	}
	for _, node := range slices.Collect(ast.Preorder(statement)) {
		if call, ok := node.(*ast.CallExpr); ok && !f.IsCall(call, locks...) && !f.IsCall(call, unlocks...) && !f.Prints(call) {
			words = append(words, f.namesIn(call)...)
		}
	}
	return append(words, duties.Words(statement)...)
}

// namesIn returns the name of what a node calls, changes or receives from: alone, and then with what comes before it.
func (f *debtFinder) namesIn(node ast.Node) []string {
	var subject ast.Expr
	switch node := node.(type) {
	case *ast.KeyValueExpr:
		subject = node.Key
	case *ast.AssignStmt:
		subject = node.Lhs[0]
	case *ast.CallExpr:
		subject = node.Fun
		if source.Is[*types.Builtin](f.Object(node.Fun)) && len(node.Args) > 0 {
			subject = node.Args[0]
		}
	}
	if a := f.changes[node]; a != nil {
		subject = a.target
	} else if from := f.channelOf(node); from != nil {
		subject = from
	} else if send, ok := node.(*ast.SendStmt); ok {
		subject = send.Chan
	}
	if call, ok := subject.(*ast.CallExpr); ok {
		subject = call.Fun
	}

	for ; subject != nil; subject = source.Operand(subject) {
		switch subject := subject.(type) {
		case *ast.Ident:
			return []string{subject.Name}
		case *ast.SelectorExpr:
			if holder := f.Object(subject.X); holder != nil {
				return []string{subject.Sel.Name, holder.Name() + "." + subject.Sel.Name}
			}
			return []string{subject.Sel.Name}
		}
	}
	return nil
}
