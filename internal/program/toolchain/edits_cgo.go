package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// withCgoEdits adds the edits for programs that call C: callbacks, pinned objects, handles and the environment.
func withCgoEdits(edits map[string][]patch.Edit) map[string][]patch.Edit {
	edits["runtime"] = append(edits["runtime"],
		patch.AtStart("cgocallbackg1", "dgCall := dgBeginCallback(); defer dgCall.end()"),
		patch.AfterCall("cgocallbackg1", "cb", "dgCall.hasReturned = true"),
		patch.AtStart("sighandler", "dgExplainFaultOfC($1, $2, $3)"),

		patch.AddField("pinner", "", "dg dgPinnerLinks"),
		patch.AtStart("Pinner.Pin", "dgBeforePin(); dgBeforeRange(dgExtent($0)); defer $0.dgAfterPin(efaceOf(&$1).data); defer DGAfterRange(dgExtent($0))"),
		patch.AtStart("pinner.unpin", "$0.dgBeforeUnpin()"),
	)
	edits["runtime/cgo"] = []patch.Edit{
		patch.Wrap("NewHandle"),
		patch.AtStart("Handle.Value", "$0 = $0.dgOwn()"),
		patch.AtStart("Handle.Delete", "$0 = $0.dgOwn()"),
	}
	edits["syscall"] = append(edits["syscall"],
		patch.AtStart("Setenv", "if dgIsApartFromC() { return dgSetenvAtHome($1, $2) }"),
		patch.AtStart("Unsetenv", "if dgIsApartFromC() { return dgUnsetenvAtHome($1) }"),
		patch.AtStart("Clearenv", "if dgIsApartFromC() { dgClearenvAtHome(); return }"),
	)
	return edits
}
