// Package witness reads what a running copy of a server has seen change in its private memory.
//
// A copy looks at all memory that its variables and goroutines lead to and that is not in the shared state, and compares
// later looks with the first. What differs is state that the copy would lose. This is independent of package check,
// which reads the source, so each finds what the other misses. docs/adr/witness.md gives the reasons.
package witness

// A Change is a place in private memory whose content differs between two looks.
type Change struct {
	// Path leads from a package-level variable, a captured variable or a goroutine's frame to the place, and its last
	// step is the place itself. It leaves out the elements of collections, pointers, and the steps through the standard
	// library and through frameworks.
	Path []Step

	IsInRoot bool // the first step is a field of a shared struct, which each copy has for itself
}

// A Step is a variable or a field on the way to a change.
type Step struct {
	Kind    Kind
	Package string // the import path, which is "main" for the main package; empty for a field of an unnamed struct

	// Owner is the type of a field, without type arguments, and empty if it has no name. For a captured or local variable
	// it is the declared function around it, such as "main" or "server.run".
	Owner string

	// Name is empty for a map or struct on a stack, and for a Field that is the whole of a value whose type is no struct.
	Name string
}

// A Kind says where a step is declared.
type Kind uint8

// The kinds of steps.
const (
	Variable Kind = iota + 1 // at package level
	Field                    // in a struct
	Captured                 // in a function, and a function literal uses it
	Local                    // in a function that a goroutine is running; a parameter or receiver too
)
