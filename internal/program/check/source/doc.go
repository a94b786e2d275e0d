// Package source reads a program for the rules of package check, and answers their questions about it.
//
//	listed, err := source.List(ctx, query)
//	program, err := source.Load(ctx, query, listed)
//	calls := source.NewCallGraph(source.NewIndex(program, (*source.Package).IsOwn), nil)
//
// It judges by types and assignments, and reports nothing itself. Its values are not safe for concurrent use.
//
// # Files
//
//   - load.go, cgo.go: listing, parsing and type-checking, also of packages with cgo
//   - index.go, effects.go: what is assigned to a variable, and what a statement does
//   - callgraph.go: what calls may call, and what interfaces may hold
//   - resources.go: whether a value leads to something that belongs to one process
package source
