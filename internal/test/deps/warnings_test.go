package deps

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestWarnings_AreHarmless keeps the library from logging a problem and continuing. Each warning needs a row in
// harmlessWarnings. If no true reason exists, return an error, park the run, or add a finding to doctor instead.
func TestWarnings_AreHarmless(t *testing.T) {
	tr := load(t)
	var files []*file
	for _, pkg := range slices.Sorted(maps.Keys(tr.packages)) {
		for _, f := range tr.packages[pkg] {
			if !f.test && isLibraryFile(f.path) {
				files = append(files, f)
			}
		}
	}

	used := map[harmlessWarning]bool{}
	for _, w := range findWarnings(files) {
		pkg := path.Dir(tr.fset.Position(w.pos).Filename)
		i := slices.IndexFunc(harmlessWarnings, func(row harmlessWarning) bool {
			return row.pkg == pkg && strings.HasPrefix(w.message, row.message) && !used[row]
		})
		if i < 0 {
			t.Errorf("%s: the warning %q is not listed with the reason why nothing is wrong, lost or leaked", tr.fset.Position(w.pos), w.message)
			continue
		}
		used[harmlessWarnings[i]] = true
	}

	for _, row := range harmlessWarnings {
		if !used[row] || row.why == "" {
			t.Errorf("%s: the row for %q has no warning, or no reason", row.pkg, row.message)
		}
	}
	for name := range operatorsPaths {
		isThere := slices.ContainsFunc(tr.packages[path.Dir(name)], func(f *file) bool { return f.path == name })
		if tr.packages[name] == nil && !isThere {
			t.Errorf("%s does not exist", name)
		}
	}
}

// operatorsPaths lists the packages and files of the library's layers whose warnings are not about a program's work.
var operatorsPaths = map[string]string{
	"hub":                                "the hub's own operation",
	"gateway":                            "the hub's HTTP server, its credentials and its audit",
	"internal/ledger/replica":            "the hub's log",
	"internal/net/certs":                 "credentials",
	"internal/net/broker/admission.go":   "the hub's check of credentials",
	"internal/net/broker/log.go":         "the hub's log",
	"internal/net/broker/server.go":      "the hub's NATS server",
	"internal/net/broker/serverlog.go":   "the hub's NATS server",
	"internal/net/broker/tls.go":         "credentials",
	"internal/net/membership/history.go": "hubs that were restored from a backup",
}

// isLibraryFile reports whether a node runs the code in a file.
func isLibraryFile(name string) bool {
	pkg := path.Dir(name)
	if operatorsPaths[pkg] != "" || operatorsPaths[name] != "" {
		return false
	}

	inside, isInternal := strings.CutPrefix(pkg, "internal/")
	first, _, _ := strings.Cut(inside, "/")
	if isInternal {
		return slices.Contains([]string{"base", "config", "ledger", "machine", "net", "node"}, first)
	}
	return !slices.Contains([]string{"bench", "cmd", "examples", "tools"}, first)
}

// A warning is a place that logs at the level Warn.
type warning struct {
	pos     token.Pos
	message string // its string literals, or its source if it has none
}

// findWarnings returns the warnings in files. If a function only passes a parameter on as the message, its callers are
// the warnings. Functions are known by their names, so too much is found rather than too little.
func findWarnings(files []*file) []warning {
	// The index of the message among the arguments. Package settings collects its warnings for Join to log.
	loggers := map[string]int{"Warn": 0, "WarnContext": 1, "internal/config/settings warn": 0}
	for {
		known := len(loggers)
		var found []warning
		for _, f := range files {
			found = append(found, findWarningsIn(f, loggers)...)
		}
		if len(loggers) == known {
			return found
		}
	}
}

// findWarningsIn returns the warnings in one file, and adds the functions that pass a message on to loggers.
func findWarningsIn(f *file, loggers map[string]int) (found []warning) {
	keyOf := func(name string) string {
		if ast.IsExported(name) {
			return name
		}
		return path.Dir(f.path) + " " + name
	}

	ast.PreorderStack(f.ast, nil, func(n ast.Node, stack []ast.Node) bool {
		id, ok := n.(*ast.Ident)
		if !ok {
			return true
		}

		// use is the whole name, such as log.Warn, and parent is the node around it.
		use, parent := ast.Expr(id), stack[len(stack)-1]
		selector, isSelected := parent.(*ast.SelectorExpr)
		if isSelected = isSelected && selector.Sel == id; isSelected {
			use, parent = selector, stack[len(stack)-2]
		}

		at, isLogger := loggers[keyOf(id.Name)]
		call, isCall := parent.(*ast.CallExpr)
		switch {
		case isLogger && isCall && call.Fun == use && at < len(call.Args):
			if name, index := forwarderOf(call.Args[at], stack); name != "" && keyOf(name) != keyOf(id.Name) {
				loggers[keyOf(name)] = index
			} else {
				found = append(found, warning{id.Pos(), messageOf(call.Args[at])})
			}
		case id.Name == "LevelWarn" || isLogger && isSelected: // a level for Log, or a method that is called elsewhere
			found = append(found, warning{id.Pos(), types.ExprString(use)})
		}
		return true
	})
	return found
}

// forwarderOf returns the function on the stack with whose parameter message begins, and the index of that parameter.
func forwarderOf(message ast.Expr, stack []ast.Node) (name string, index int) {
	for {
		if sum, ok := message.(*ast.BinaryExpr); ok {
			message = sum.X
		} else if call, ok := message.(*ast.CallExpr); ok && len(call.Args) > 0 { // a conversion, or Sprintf
			message = call.Args[0]
		} else {
			break
		}
	}

	for _, n := range slices.Backward(stack) {
		var params *ast.FieldList
		switch n := n.(type) {
		case *ast.FuncDecl:
			name, params = n.Name.Name, n.Type.Params
		case *ast.AssignStmt:
			literal, ok := n.Rhs[0].(*ast.FuncLit)
			if !ok {
				continue
			}
			name, params = types.ExprString(n.Lhs[0]), literal.Type.Params
		default:
			continue
		}

		index = 0
		for _, field := range params.List {
			for _, param := range field.Names {
				if param.Name == types.ExprString(message) {
					return name, index
				}
				index++
			}
		}
	}
	return "", 0
}

func messageOf(e ast.Expr) (text string) {
	ast.Inspect(e, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			part, _ := strconv.Unquote(literal.Value) // the parser has checked it
			text += part
		}
		return true
	})
	if text == "" {
		return types.ExprString(e)
	}
	return text
}

func TestFindWarnings(t *testing.T) {
	const source = `package p
		func direct() { log.Warn("one"); log.WarnContext(ctx, "two: "+why); log.Info("not this") }
		func level()  { log.Log(ctx, slog.LevelWarn, "three"); later(log.Warn) }
		func caller() { outer(1, "four") }
		func outer(n int, text string) { inner(text) }
		func inner(text string) { once.Do(func() { log.Warn(text + " (once)") }) }
		func closure() { say := func(format string) { log.Warn(fmt.Sprintf(format)) }; say("five") }`
	parsed, err := parser.ParseFile(token.NewFileSet(), "p/p.go", source, 0)
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, w := range findWarnings([]*file{{path: "p/p.go", ast: parsed}}) {
		got = append(got, w.message)
	}
	if want := []string{"one", "two: ", "slog.LevelWarn", "log.Warn", "four", "five"}; !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}
