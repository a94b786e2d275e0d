package ir

// This file keeps all the code of one function literal interchangeable.
//
// Go compiles a literal again wherever it inlines the function around it, and fits that code to the arguments of
// the call: it folds a captured constant, and inlines a captured function. But copies of a server know a stored
// closure only by the literal's name, and run any of that code with its variables.

// DGInlinedLiterals is the set of the literals that have come with an inlined call, and of the method values of generic code.
var DGInlinedLiterals = map[*Func]bool{}

// DGOrigin replaces Canonical where the compiler looks for a variable's value. It does not look out of an inlined
// literal. A call of the literal that is inlined in turn, as that of an iterator is, uses the outer variables.
func (n *Name) DGOrigin() *Name {
	for captured := n; captured != nil && captured.IsClosureVar(); captured = captured.Outer {
		if DGInlinedLiterals[captured.Curfn] {
			return captured
		}
	}
	return n.Canonical()
}
