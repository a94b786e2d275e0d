package staticdata

// This file carries the assembler's verdicts to the callers of assembly. Callers in other packages
// get a verdict in the note of the first parameter, which Go exports for its escape analysis.

import (
	"fmt"
	"strings"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/internal/obj"
)

// A DGLeaf is the verdict on assembly that runs no other code. asm.DGVerdict explains its fields.
type DGLeaf struct {
	Written, Counts uint64
	PerCount, Extra int64
}

// dgLeafPrefix begins a reference that stands for a verdict: the prefix, the verdict, ";" and the
// symbol. In a note, the ";" is followed by Go's own note.
const dgLeafPrefix = "distgear:leaf:"

// dgLeaves holds the verdicts on the package's assembly, by symbol.
var dgLeaves = map[string]string{}

func dgNoteLeaves(references map[string]obj.ABISet) {
	for reference := range references {
		if verdict, symbol, _ := strings.Cut(reference, ";"); strings.HasPrefix(verdict, dgLeafPrefix) {
			dgLeaves[symbol] = verdict + ";"
		}
	}
}

// DGWithVerdict adds the verdict on a function, if there is one, to the note of its first parameter.
func DGWithVerdict(fn *ir.Func, note string) string {
	if fn.ABI != obj.ABI0 || len(fn.Body) > 0 {
		return note
	}
	return dgLeaves[fn.Linksym().Name] + note
}

// DGWithoutVerdict undoes DGWithVerdict.
func DGWithoutVerdict(note string) string {
	if strings.HasPrefix(note, dgLeafPrefix) {
		_, note, _ = strings.Cut(note, ";")
	}
	return note
}

// DGLeafOf returns the verdict on assembly, and reports whether it is a leaf. Otherwise the verdict
// says that anything is written.
func DGLeafOf(callee *ir.Name) (leaf DGLeaf, ok bool) {
	t := callee.Type()
	if t.NumParams() == 0 || !strings.HasPrefix(t.Param(0).Note, dgLeafPrefix) {
		return DGLeaf{Written: ^uint64(0)}, false
	}
	if _, err := fmt.Sscanf(t.Param(0).Note, dgLeafPrefix+"%x,%x,%d,%d;", &leaf.Written, &leaf.Counts, &leaf.PerCount, &leaf.Extra); err != nil {
		base.Fatalf("the verdict on %v: %v", callee, err)
	}
	return leaf, true
}
