package servers

// This file is about the secrets that are no plain settings, because start-up generates them unless it is given one.

import (
	"go/ast"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// isGeneratedByDefault reports whether the deployment may give a generated value instead. As a setting, it is then
// shared only by the copies that have generated it, so they must be able to recognise it as random.
func (f *settingFinder) isGeneratedByDefault(v *types.Var) bool {
	isTestOfIt := func(e ast.Expr) bool {
		test := f.Parents[e]
		if f.IsCall(test, "len") {
			test = f.Parents[test]
		}
		return source.Is[*ast.BinaryExpr](test) && source.Is[*ast.IfStmt](f.Parents[test]) && f.stageOf(e) == atStart
	}
	isInput := func(n ast.Node) bool {
		return source.HasPrefix(f.CalleeName(n), "os.Getenv", "os.LookupEnv", "os.ReadFile", "flag.") ||
			slices.ContainsFunc(f.mentions[f.Variable(n)], isTestOfIt) && f.Variable(n).IsField()
	}
	mayBeGiven := slices.ContainsFunc(f.mentions[v], isTestOfIt) || f.findInSources(f.sources[v], isInput) != nil
	return mayBeGiven && f.looksRandom(v)
}

// looksRandom reports whether a running copy can recognise a generated value as random.
func (f *settingFinder) looksRandom(v *types.Var) bool {
	// A hash, a part of the text or an alphabet of the program's own hides where the value has come from.
	isDerived := func(n ast.Node) bool {
		part, isPart := n.(*ast.SliceExpr)
		return isPart && (part.Low != nil || part.High != nil) ||
			source.HasPrefix(f.CalleeName(n), "crypto/", "hash", "golang.org/x/crypto/") && !f.drawsRandom(n.(*ast.CallExpr))
	}
	picksLetter := func(n ast.Node) bool {
		index, ok := n.(*ast.IndexExpr)
		return ok && source.Is[*types.Basic](f.TypeOf(index.X).Underlying()) || f.IsCall(n, "crypto/rand.Int")
	}
	return f.findInSources(f.sources[v], isDerived) == nil && !slices.ContainsFunc(source.Direct(f.EnclosingBody(f.generated[v])), picksLetter)
}

func (s *server) isEmptyContainer(e ast.Expr) bool {
	literal, ok := e.(*ast.CompositeLit)
	return ok && len(literal.Elts) == 0 || s.IsCall(e, "make", "new", "container/list.New")
}
