package noder

// This file names function literals and local types after the declaration that has them. Go numbers both, so an
// unrelated edit, or another decision to inline, would change what a name in the state of copies means.

import (
	"fmt"
	"hash/fnv"

	"cmd/compile/internal/ir"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/syntax"
	"cmd/compile/internal/types"
	"cmd/compile/internal/types2"
)

var dgLiteralNames = map[*syntax.FuncLit]string{}

func (pw *pkgWriter) collectDecls(noders []*noder) {
	pw.collectDeclsNative(noders)
	pw.dgListConstants(noders)

	// Several declarations may be called init or _.
	literals, locals := map[string][]*syntax.FuncLit{}, map[string][]*types2.TypeName{}
	originals := map[syntax.Decl]syntax.Decl{}
	for _, file := range noders {
		for i, declaration := range file.file.DeclList {
			if dgIsOriginal(declaration) {
				continue
			}

			owner, unmarked := pw.dgNameOf(declaration), declaration
			if later := file.file.DeclList[i+1:]; len(later) > 0 && dgIsOriginal(later[0]) {
				unmarked, originals[declaration] = later[0], later[0]
			}
			literals[owner] = append(literals[owner], dgLiteralsOf(unmarked)...)

			syntax.Inspect(declaration, func(n syntax.Node) bool {
				if n, ok := n.(*syntax.TypeDecl); ok {
					if local, ok := pw.info.Defs[n.Name].(*types2.TypeName); ok && pw.typDecls[local].gen != 0 {
						locals[owner+"."+local.Name()] = append(locals[owner+"."+local.Name()], local)
					}
				}
				return true
			})
		}
	}

	for owner, all := range literals {
		dgNameLiterals(types.LocalPkg.Path+"."+owner, all)
	}
	for marked, original := range originals {
		dgNameMarkedLiterals(marked, original)
	}
	for name, all := range locals {
		if len(all) == 1 {
			prefix := types.LocalPkg.Prefix + "."
			staticdata.DGLocalTypes[fmt.Sprint(prefix, all[0].Name(), "·", pw.typDecls[all[0]].gen)] = prefix + name
		}
	}
}

func (pw *pkgWriter) dgNameOf(declaration syntax.Decl) string {
	switch d := declaration.(type) {
	case *syntax.VarDecl:
		return d.NameList[0].Value
	case *syntax.FuncDecl:
		if method, ok := pw.info.Defs[d.Name].(*types2.Func); ok && d.Recv != nil {
			return recvBase(method.Type().(*types2.Signature).Recv()).Obj().Name() + "." + d.Name.Value
		}
		return d.Name.Value
	}
	return "_"
}

// dgNameLiterals tells those with one signature apart by their text. The others may be edited, and keep their names.
func dgNameLiterals(owner string, literals []*syntax.FuncLit) {
	count := map[string]int{}
	for _, literal := range literals {
		count[dgSignatureOf(literal)]++
	}

	byText := map[string][]*syntax.FuncLit{}
	for _, literal := range literals {
		if dgLiteralNames[literal] = owner + ".func"; count[dgSignatureOf(literal)] > 1 {
			dgLiteralNames[literal] += fmt.Sprintf("_%012x", dgDigestOf(literal)>>16)
			byText[dgLiteralNames[literal]] = append(byText[dgLiteralNames[literal]], literal)
		}
	}

	// One text may mean other constants and types in another block. With the total in each name, no literal
	// inherits the name of one that was removed.
	for _, twins := range byText {
		for i := 0; i < len(twins) && len(twins) > 1; i++ {
			dgLiteralNames[twins[i]] += fmt.Sprintf("_%dof%d", i+1, len(twins))
		}
	}
}

// dgSignatureOf is equal at least for identical types, however those are spelt.
func dgSignatureOf(literal *syntax.FuncLit) string {
	signature := literal.GetTypeInfo().Type.(*types2.Signature)
	return fmt.Sprint(signature.Params().Len(), signature.Results().Len())
}

func dgDigestOf(literal *syntax.FuncLit) uint64 {
	digest := fnv.New64a()
	syntax.Inspect(literal, func(n syntax.Node) bool {
		var detail any
		switch n := n.(type) {
		case *syntax.Name:
			detail = n.Value
		case *syntax.BasicLit:
			detail = n.Value
		case *syntax.Operation:
			detail = n.Op
		case *syntax.AssignStmt:
			detail = n.Op
		case *syntax.BranchStmt:
			detail = n.Tok
		case *syntax.CallStmt:
			detail = n.Tok
		case *syntax.CallExpr:
			detail = n.HasDots
		case *syntax.SliceExpr:
			detail = n.Index[0] == nil
		case *syntax.ForStmt:
			detail = n.Init == nil
		case *syntax.RangeClause:
			detail = n.Def
		}
		fmt.Fprintf(digest, "%T %v;", n, detail)
		return true
	})
	return digest.Sum64()
}

// funcLit exports the name with the body, which other packages may inline.
func (w *writer) funcLit(literal *syntax.FuncLit) {
	w.String(dgLiteralNames[literal])
	w.funcLitNative(literal)
}

func (r *reader) funcLit() ir.Node {
	name := r.String()
	if r.dict != nil {
		for _, shape := range r.dict.targs {
			name += "[" + shape.LinkString() + "]"
		}
	}

	n := r.funcLitNative()
	literal := n.(*ir.ClosureExpr).Func
	staticdata.DGLiteralNames[literal] = name
	if isLoopBody := literal.RangeParent != nil; r.inlCall != nil && !isLoopBody {
		ir.DGInlinedLiterals[literal] = true
	}
	return n
}
