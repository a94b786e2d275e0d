package escape

// This file keeps the verdicts on assembly in the notes of parameters: see staticdata/distgear_leaves.go.

import (
	"cmd/compile/internal/ir"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/types"
)

func (b *batch) paramTag(fn *ir.Func, number int, param *types.Field) string {
	note := b.paramTagNative(fn, number, param)
	if number == 1 {
		return staticdata.DGWithVerdict(fn, note)
	}
	return note
}

func parseLeaks(note string) leaks { return parseLeaksNative(staticdata.DGWithoutVerdict(note)) }
