package deps

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestExamplesAvoidDeprecatedNames: users copy examples, so these show only the replacements.
func TestExamplesAvoidDeprecatedNames(t *testing.T) {
	tr := load(t)
	api := loadAPI(t, tr)

	for _, dir := range slices.Sorted(maps.Keys(tr.packages)) {
		// A directory may have a package and its external tests.
		files, examples := map[string][]*ast.File{}, map[string][]ast.Node{}
		for _, f := range tr.packages[dir] {
			name := f.ast.Name.Name
			files[name] = append(files[name], f.ast)
			examples[name] = append(examples[name], exampleCode(f)...)
		}

		for name, code := range examples {
			for _, use := range api.usesInCode(files[name], code) {
				t.Error(use)
			}
		}
	}
}

// TestGuidesAvoidDeprecatedNames: a guide shows one way to do each thing.
func TestGuidesAvoidDeprecatedNames(t *testing.T) {
	api := loadAPI(t, load(t))

	guides := []string{"README.md"}
	for _, dir := range []string{"start", "programs", "servers", "library", "operating"} {
		guides = append(guides, pagesBelow(t, "docs/"+dir)...)
	}
	for _, page := range guides {
		for _, use := range api.usesInPage(readText(t, page)) {
			t.Errorf("%s:%s", page, use)
		}
	}
}

// TestDeprecatedNamesAreFound checks the two searches above, with names that several declarations share.
func TestDeprecatedNamesAreFound(t *testing.T) {
	api := loadAPI(t, load(t))

	for line, want := range map[string]string{
		`_ = distgear.KeyOf(ctx)`:                     "distgear.KeyOf",
		`_ = distgear.StepKeyOf`:                      "distgear.StepKeyOf",
		`_ = n.SignalRun(ctx, "id", "paid", nil)`:     "Node.SignalRun",
		`_ = r.Signal(ctx, "paid", nil)`:              "Run.Signal",
		`for range r.Node().Runs(ctx) {}`:             "Node.Runs",
		`_ = distgear.Action[int, int]{Queue: 1}`:     "Action.Queue",
		`_ = schedule.Every(ctx, n, "", "", nil, 0)`:  "schedule.Every",
		`_ = executor.Every(ctx, nil, "", "", nil)`:   "",
		`_ = distgear.Signal{Name: "paid"}`:           "",
		`_ = new(shared.Cond).Signal(lease)`:          "",
		`_ = distgear.Action[int, int]{Timeout: 1}`:   "",
		`var _ *shared.Queue[int] // no Action field`: "",
	} {
		source := fmt.Sprintf(`package p
			import ("context"; "%[1]s"; "%[1]s/executor"; "%[1]s/schedule"; "%[1]s/shared")
			func f(ctx context.Context, r *distgear.Run) { n, _ := distgear.Join(ctx, distgear.Config{}); %[2]s
			}`, module, line)
		f, err := parser.ParseFile(api.tree.fset, "p.go", source, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for where, uses := range map[string][]string{"code": api.usesInCode([]*ast.File{f}, []ast.Node{f}), "a page": api.usesInPage(line)} {
			if want == "" && len(uses) > 0 || want != "" && (len(uses) != 1 || !strings.Contains(uses[0], " "+want+" ")) {
				t.Errorf("%s in %s: found %q, want %q", line, where, uses, want)
			}
		}
	}
}

// TestPublicPackagesHaveExamples: the documentation of each package shows it in use.
func TestPublicPackagesHaveExamples(t *testing.T) {
	for dir, files := range load(t).packages {
		isLibrary := slices.ContainsFunc(files, func(f *file) bool { return !f.test && f.ast.Name.Name != "main" })
		hasExample := slices.ContainsFunc(files, func(f *file) bool { return len(exampleFunctions(f)) > 0 })
		if public(dir) && isLibrary && !hasExample {
			t.Errorf("package %s has no Example function", dir)
		}
	}
}

func exampleFunctions(f *file) (functions []ast.Node) {
	for _, decl := range f.ast.Decls {
		if fn, ok := decl.(*ast.FuncDecl); ok && f.test && fn.Recv == nil && strings.HasPrefix(fn.Name.Name, "Example") {
			functions = append(functions, fn)
		}
	}
	return functions
}

// exampleCode returns the parts of a file that users read as examples.
func exampleCode(f *file) []ast.Node {
	if strings.HasPrefix(f.path, "examples/") || f.test && strings.Contains(path.Base(f.path), "example") {
		return []ast.Node{f.ast}
	}
	return exampleFunctions(f)
}

// A deprecation is a public name whose comment has a paragraph that begins with "Deprecated:".
type deprecation struct {
	name    string         // qualified by its package or type, such as Node.Runs
	advice  string         // the rest of the paragraph
	mention *regexp.Regexp // matches the name in a page
}

func (d deprecation) String() string { return fmt.Sprintf("%s is deprecated: %s", d.name, d.advice) }

// A publicAPI has the types and the deprecations of the public packages.
type publicAPI struct {
	tree       *tree
	packages   map[string]*types.Package // by directory
	deprecated map[token.Pos]deprecation // by the position of the declared name
}

// A declaration is an exported name of a public package.
type declaration struct {
	owner  string // the name of the package or, for a field or method, of the type
	name   *ast.Ident
	doc    *ast.CommentGroup
	method *ast.FuncType // nil unless this is a method
	field  bool
}

func loadAPI(t *testing.T, tr *tree) *publicAPI {
	t.Helper()

	var all []declaration
	tr.each(func(dir string, f *file) {
		if public(dir) && !f.test {
			all = append(all, declarations(f.ast)...)
		}
	})
	count := map[string]int{}
	for _, d := range all {
		count[d.name.Name]++
	}

	api := &publicAPI{tree: tr, packages: map[string]*types.Package{}, deprecated: map[token.Pos]deprecation{}}
	for _, d := range all {
		for paragraph := range strings.SplitSeq(d.doc.Text(), "\n\n") {
			if advice, ok := strings.CutPrefix(paragraph, "Deprecated:"); ok {
				api.deprecated[d.name.Pos()] = deprecation{
					name:    d.owner + "." + d.name.Name,
					advice:  strings.Join(strings.Fields(advice), " "),
					mention: d.mention(count[d.name.Name] == 1),
				}
			}
		}
	}
	if len(api.deprecated) == 0 {
		t.Fatal("no deprecated name was found")
	}
	return api
}

// declarations returns the exported functions, methods, types, fields, constants and variables of a file.
func declarations(f *ast.File) (all []declaration) {
	add := func(d declaration, names ...*ast.Ident) {
		for _, d.name = range names {
			if d.name.IsExported() && (d.owner == f.Name.Name || ast.IsExported(d.owner)) {
				all = append(all, d)
			}
		}
	}

	var groupDoc *ast.CommentGroup
	ownOrGroup := func(own *ast.CommentGroup) *ast.CommentGroup {
		if own != nil {
			return own
		}
		return groupDoc
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.File:
			return true
		case *ast.GenDecl:
			groupDoc = n.Doc
			return true
		case *ast.ValueSpec:
			add(declaration{owner: f.Name.Name, doc: ownOrGroup(n.Doc)}, n.Names...)
		case *ast.TypeSpec:
			add(declaration{owner: f.Name.Name, doc: ownOrGroup(n.Doc)}, n.Name)
			if s, ok := n.Type.(*ast.StructType); ok {
				for _, field := range s.Fields.List {
					add(declaration{owner: n.Name.Name, doc: field.Doc, field: true}, field.Names...)
				}
			}
		case *ast.FuncDecl:
			d := declaration{owner: f.Name.Name, doc: n.Doc}
			if n.Recv != nil {
				d.owner, _, _ = strings.Cut(strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*"), "[")
				d.method = n.Type
			}
			add(d, n.Name)
		}
		return false
	})
	return all
}

// mention returns the pattern of d in a page. The code of a page is fragmentary and has no types, so a name that is
// not unique in the API counts only with its owner, or in a form that the other declarations do not have.
func (d *declaration) mention(unique bool) *regexp.Regexp {
	name := d.name.Name
	forms := []string{`\b` + d.owner + `\.` + name + `\b`}

	if unique {
		forms = append(forms, "[.`]"+name+`\b`)
	}
	switch {
	case d.field:
		forms = append(forms, `(?:^\s+|[{,`+"`"+`]\s*)`+name+`:\s`)
	case d.method == nil:
	case d.method.Params.NumFields() == 0:
		forms = append(forms, `\.`+name+`\(\)`)
	case types.ExprString(d.method.Params.List[0].Type) == "context.Context":
		forms = append(forms, `\.`+name+`\((?:ctx\b|\w+\.Context\(\))`)
	default:
		forms = append(forms, `\.`+name+`\(`)
	}
	return regexp.MustCompile(strings.Join(forms, "|"))
}

// usesInPage describes the deprecated names in a page, each after the number of its line.
func (a *publicAPI) usesInPage(page string) (uses []string) {
	for i, line := range strings.Split(page, "\n") {
		for _, d := range a.deprecated {
			if d.mention.MatchString(line) {
				uses = append(uses, fmt.Sprintf("%d: %v", i+1, d))
			}
		}
	}
	return uses
}

// usesInCode describes the deprecated names in code, which is part of the files of one package.
func (a *publicAPI) usesInCode(files []*ast.File, code []ast.Node) (uses []string) {
	if len(code) == 0 {
		return nil
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	a.check("example", files, info)

	for _, part := range code {
		for n := range ast.Preorder(part) {
			id, _ := n.(*ast.Ident)
			if object := info.Uses[id]; object != nil {
				if d, ok := a.deprecated[object.Pos()]; ok {
					uses = append(uses, fmt.Sprintf("%s: %v", a.tree.fset.Position(id.Pos()), d))
				}
			}
		}
	}
	return uses
}

// Import implements types.Importer for the public packages. Their names resolve without the types of any other
// package, and loading those would take seconds.
func (a *publicAPI) Import(importPath string) (*types.Package, error) {
	dir := ours(importPath)
	if a.tree.packages[dir] == nil || !public(dir) {
		return nil, errors.New("not a public package")
	}

	if a.packages[dir] == nil {
		var files []*ast.File
		for _, f := range a.tree.packages[dir] {
			if !f.test {
				files = append(files, f.ast)
			}
		}
		a.packages[dir] = a.check(importPath, files, nil)
	}
	return a.packages[dir], nil
}

// check type-checks a package, and its function bodies if info is not nil. It ignores errors, which the missing
// imports cause.
func (a *publicAPI) check(importPath string, files []*ast.File, info *types.Info) *types.Package {
	config := types.Config{Importer: a, IgnoreFuncBodies: info == nil, Error: func(error) {}}
	pkg, _ := config.Check(importPath, a.tree.fset, files, info)
	return pkg
}
