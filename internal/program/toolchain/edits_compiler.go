package toolchain

import "github.com/distgear/distgear/internal/program/patch"

// compilerEdits lists, by package, where Go's compiler and assembler call what _src/cmd adds to them.
func compilerEdits() map[string][]patch.Edit {
	// These functions look for the value of a variable. Later releases have more of them.
	useOrigin := func(function string) patch.Edit { return patch.Redirect(function, "Canonical", "DGOrigin") }

	return map[string][]patch.Edit{
		"cmd/compile/internal/ir": {
			useOrigin("staticValue1"), useOrigin("ReassignOracle.staticValue1"), useOrigin("ReassignOracle.FuncAssignments"),
		},
		"cmd/compile/internal/devirtualize": {useOrigin("concreteType1")},

		"cmd/compile/internal/ssagen": {
			patch.Redirect("genssa", "SSAGenValue", "dgGenValue"),
			patch.BeforeCall("genssa", "defframe", "s.dgEmitSlowPaths(); dgNoteLastingLocals(s.pp.CurFunc)"),
			patch.AddField("State", "", "dgSlowPaths []dgSlowPath"),
			patch.Wrap("state.zero", "state.moveWhichMayOverlap", "state.call", "state.intrinsicCall", "state.exprPtr", "state.exprCheckPtr"),
			patch.AtStart("SymABIs.GenABIWrappers", "$0.dgNoteAssembly()"),
			patch.Wrap("findIntrinsic", "state.insertPhis"),

			// Every allocation must pass runtime.mallocgc, which records its type.
			patch.AtStart("state.sizeSpecializedMallocEnabled", "return false"),
		},
		"cmd/asm/internal/asm": {
			patch.AtStart("Parser.instruction", "$1, $2, $4 = $0.dgRewrite($1, $2, $4)"),
			patch.AtStart("Parser.symDefRef", "$0.dgNote($1, $2, $3); $0.dgCollect($1, $2, $3)"),
			patch.AddField("Parser", "", "dg dgText"),
			patch.Wrap("Parser.ParseSymABIs"),
		},

		// A woven program has fixed addresses, so one instruction can index the table of cards.
		"cmd/internal/obj/x86": {
			patch.AtStart("useAbs", `if $2.Name == "runtime.dgCards" { return true }`),
			patch.AtStart("oclass", `if $3.Type == obj.TYPE_MEM && $3.Sym != nil && $3.Sym.Name == "runtime.dgCards" { return Ym }`),
		},

		"cmd/asm/internal/lex":             {patch.Redirect("Input.ifdef", "macroName", "dgConditionName")},
		"cmd/compile/internal/ssa":         {patch.AtStart("writebarrier", "dgInsertBarriers($1)")},
		"cmd/compile/internal/liveness":    {patch.Wrap("Liveness.markUnsafePoints")},
		"cmd/compile/internal/escape":      {patch.Wrap("batch.paramTag", "parseLeaks"), useOrigin("escape.call")},
		"cmd/compile/internal/staticdata":  {patch.AtStart("FuncLinksym", "dgNoteValue($1); DGFunctionValues.Store($1, nil)")},
		"cmd/compile/internal/walk":        {patch.Wrap("walkAssign", "walkRange", "walkSend", "walkClosure", "walkMethodValue", "dataWordFuncName"), patch.AtStart("Walk", "dgBeforeWalk($1)"), patch.AtStart("walkMakeMap", "dgBeforeMakeMap($1)")},
		"cmd/compile/internal/reflectdata": {patch.AfterVar("dcommontype", "tflag", "tflag = dgTypeFlags(t)")},
		"cmd/compile/internal/noder":       {patch.Wrap("pkgWriter.collectDecls", "writer.funcLit", "reader.funcLit", "reader.curry", "pkgReader.dictNameOf")},
		"cmd/compile/internal/pkginit":     {patch.AfterVar("MakeTask", "fns", "fns = dgTable()")},
		"cmd/compile/internal/gc":          {patch.Wrap("dumpdata"), patch.AfterCall("Main", "LoadPackage", "dgRewrite()")},
	}
}
