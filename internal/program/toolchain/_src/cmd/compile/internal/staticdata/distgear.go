package staticdata

import (
	"cmd/compile/internal/ir"
	"cmd/compile/internal/unseen"
)

func dgNoteValue(function *ir.Name) { unseen.NoteValue(function) }
