package noder

// This file lists the constants of named types, and how a package uses them. Copies of a server compare them with
// those of their state: see catalogue.ParseConstants, which has the format and draws the conclusions.

import (
	"fmt"
	"go/constant"
	"hash/fnv"
	"slices"
	"strings"

	"cmd/compile/internal/base"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/syntax"
	"cmd/compile/internal/types2"
)

// The traits of a constant, as in package catalogue.
const (
	dgTyped      = "n"
	dgEnumerated = "i"
	dgDerived    = "d"
	dgTested     = "t"
	dgAssigned   = "v"
)

// dgPlainType stands for all types without a name, as catalogue.PlainType does. Only their enumerations are listed.
const dgPlainType = "int"

// A dgConstantList collects the lines of one package.
type dgConstantList struct {
	info       *types2.Info
	enumerated map[types2.Object]bool
	lines      map[string]bool
}

func (pw *pkgWriter) dgListConstants(noders []*noder) {
	if base.Flag.Std {
		return
	}

	list := dgConstantList{pw.info, map[types2.Object]bool{}, map[string]bool{}}
	for _, file := range noders {
		list.noteDeclarations(file.file.DeclList)
	}
	for _, file := range noders {
		list.noteUses(file.file)
	}

	var lines []string
	for line := range list.lines {
		lines = append(lines, line)
	}
	slices.Sort(lines)
	staticdata.DGConstants = strings.Join(lines, "")
}

// note adds a trait of a constant that stands for a value of a type.
func (list dgConstantList) note(c *types2.Const, t types2.Type, trait string) {
	named, isNamed := types2.Unalias(t).(*types2.Named)
	if !dgIsOfProgram(c) || c.Name() == "_" {
		return
	}

	owner := dgPlainType
	if isNamed && dgIsOfProgram(named.Obj()) {
		owner = named.Obj().Pkg().Path() + "." + named.Obj().Name()
	} else if isNamed || trait != dgEnumerated {
		return
	}

	// A text may be a secret, and messages print these values.
	value := c.Val().ExactString()
	if integer := constant.ToInt(c.Val()); integer.Kind() == constant.Int {
		value = integer.ExactString()
	} else {
		digest := fnv.New32a()
		digest.Write([]byte(value))
		value = fmt.Sprintf("x%08x", digest.Sum32())
	}

	list.lines[fmt.Sprintf("%s %s.%s %s %s\n", owner, c.Pkg().Path(), c.Name(), value, trait)] = true
}

// dgIsOfProgram reports whether a package outside the standard library declares something at its top level.
func dgIsOfProgram(o types2.Object) bool {
	return o.Pkg() != nil && o.Parent() == o.Pkg().Scope() && !staticdata.DGIsStandard(o.Pkg().Path())
}

func (list dgConstantList) noteDeclarations(declarations []syntax.Decl) {
	var values []syntax.Expr // a declaration without any repeats the last
	for _, declaration := range declarations {
		d, isConstant := declaration.(*syntax.ConstDecl)
		if !isConstant {
			continue
		}
		if d.Values != nil {
			values = syntax.UnpackListExpr(d.Values)
		}

		for i, name := range d.NameList {
			c, isDefined := list.info.Defs[name].(*types2.Const)
			if !isDefined || i >= len(values) {
				continue
			}

			list.note(c, c.Type(), dgTyped)
			switch hasIota, hasOnlyKin := list.examine(values[i], c.Type()); {
			case hasIota:
				list.enumerated[c] = true
				list.note(c, c.Type(), dgEnumerated)
			case hasOnlyKin:
				list.note(c, c.Type(), dgDerived)
			}
		}
	}
}

// examine reports whether an expression has iota, and whether it has nothing but constants of a type.
func (list dgConstantList) examine(value syntax.Expr, t types2.Type) (hasIota, hasOnlyKin bool) {
	hasOnlyKin = true
	syntax.Inspect(value, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.BasicLit:
			hasOnlyKin = false
		case *syntax.Name:
			if c, isConstant := list.info.Uses[n].(*types2.Const); isConstant {
				hasIota = hasIota || c == types2.Universe.Lookup("iota")
				hasOnlyKin = hasOnlyKin && types2.Identical(c.Type(), t)
			}
		}
		return true
	})
	return hasIota, hasOnlyKin
}

// noteUses goes by the type that a constant has where it is used, since many enumerations are untyped.
func (list dgConstantList) noteUses(file *syntax.File) {
	var around []syntax.Node
	syntax.Inspect(file, func(n syntax.Node) bool {
		var name *syntax.Name
		switch n := n.(type) {
		case nil:
			around = around[:len(around)-1]
			return false
		case *syntax.ConstDecl:
			return false
		case *syntax.Name:
			name = n
		case *syntax.SelectorExpr:
			name = n.Sel
		}

		c, isConstant := list.info.Uses[name].(*types2.Const)
		if !isConstant {
			around = append(around, n)
			return true
		}

		t := n.(syntax.Expr).GetTypeInfo().Type
		if trait := dgTraitOfUse(n, around); trait != "" {
			list.note(c, t, trait)
		}
		if list.enumerated[c] {
			list.note(c, t, dgEnumerated)
		}
		return false
	})
}

// dgTraitOfUse returns "" for a use as a bound or an amount. around has the nodes that enclose the use.
func dgTraitOfUse(use syntax.Node, around []syntax.Node) string {
	switch outer := around[len(around)-1].(type) {
	case *syntax.ParenExpr, *syntax.ListExpr:
		return dgTraitOfUse(outer, around[:len(around)-1])
	case *syntax.ArrayType, *syntax.RangeClause, *syntax.SliceExpr:
		return ""
	case *syntax.CaseClause, *syntax.IndexExpr:
		return dgTested
	case *syntax.KeyValueExpr:
		if outer.Key == use {
			return dgTested
		}
	case *syntax.CallExpr:
		if callee := outer.Fun.GetTypeInfo(); callee.IsType() || callee.IsBuiltin() && syntax.String(outer.Fun) != "append" {
			return ""
		}
	case *syntax.Operation:
		switch outer.Op {
		case syntax.Eql, syntax.Neq, syntax.And, syntax.AndNot, syntax.Or:
			return dgTested
		}
		return ""
	}
	return dgAssigned
}
