package check

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// A mutation may change a variable or field, or memory that it refers to and that no other field names.
type mutation struct {
	node   ast.Node
	stage  stage
	isSure bool // otherwise the memory is handed to code that cannot be read
}

// A mutationFinder follows the value of a variable forwards, to all that may change it.
//
// The locator goes the other way, from a write to its place, and is silent where it loses the trace. That suits a
// finding. It does not suit the choice of roots and settings, where a missed write means lost data.
type mutationFinder struct {
	*lifecycle
	mentions map[*types.Var][]ast.Expr
	flows    map[alias]*flow
	found    map[*types.Var][]mutation
}

// An alias is a variable from which a number of indirections lead to the memory in question.
type alias struct {
	variable *types.Var
	distance int
}

// maxDistance bounds the distances, so that a value which is wrapped in a loop has an end.
const maxDistance = 3

// A flow is what the mentions of one alias do with it.
type flow struct {
	*mutationFinder
	from      *types.Var
	mutations []mutation
	aliases   []alias
}

func newMutationFinder(l *lifecycle) *mutationFinder {
	m := &mutationFinder{l, map[*types.Var][]ast.Expr{}, map[alias]*flow{}, map[*types.Var][]mutation{}}
	for _, pkg := range l.packages {
		for _, file := range pkg.files {
			for node := range ast.Preorder(file) {
				m.recordMention(node)
			}
		}
	}
	return m
}

func (m *mutationFinder) recordMention(node ast.Node) {
	name, ok := node.(*ast.Ident)
	if !ok || m.info.Uses[name] == nil {
		return
	}
	selector, isSelected := m.parents[name].(*ast.SelectorExpr)
	isSelected = isSelected && selector.Sel == name

	switch v := m.variable(name); {
	case v != nil && isSelected:
		m.mentions[v] = append(m.mentions[v], selector)
	case v != nil && !v.IsField():
		m.mentions[v] = append(m.mentions[v], name)
	case v == nil && isSelected:
		if field := m.promoter(selector); field != nil {
			m.mentions[field] = append(m.mentions[field], selector.X)
		}
	}
}

// promoter returns the embedded field whose method a selector means, or nil.
func (x *index) promoter(selector *ast.SelectorExpr) *types.Var {
	method, ok := x.object(selector).(*types.Func)
	if !ok || method.Signature().Recv() == nil {
		return nil
	}
	_, path, _ := types.LookupFieldOrMethod(x.typeOf(selector.X), true, method.Pkg(), method.Name())
	return embeddedField(x.typeOf(selector.X), path)
}

// mutationsOf returns the mutations of v, the nearest first. Those of a struct's fields belong to the fields.
func (m *mutationFinder) mutationsOf(v *types.Var) []mutation {
	if found, ok := m.found[v]; ok {
		return found
	}

	var found []mutation
	visited := map[alias]bool{}
	for pending := []alias{{v, 0}}; len(pending) > 0; pending = pending[1:] {
		if !visited[pending[0]] {
			visited[pending[0]] = true
			f := m.flowOf(pending[0])
			found, pending = append(found, f.mutations...), append(pending, f.aliases...)
		}
	}
	m.found[v] = found
	return found
}

func (m *mutationFinder) flowOf(a alias) *flow {
	if m.flows[a] != nil {
		return m.flows[a]
	}
	f := &flow{mutationFinder: m, from: a.variable}
	m.flows[a] = f

	for _, e := range m.mentions[a.variable] {
		switch {
		case m.stageOf(e) == never && !m.isOwnCode(e):
		case a.distance == 0 && a.variable.IsField() && m.isFresh(operand(e)):
			f.followCopy(e, 0)
		default:
			f.follow(e, a.distance)
		}
	}

	// A result is mentioned by the calls of its function.
	for _, call := range m.callsFor[a.variable] {
		f.followResult(call.call, call.index, a.distance)
	}
	return f
}

// isFresh reports whether e is a struct that its function has just made or copied, or a part of one.
func (o *origins) isFresh(e ast.Expr) bool {
	// A clone that is changed at some depth has been copied to that depth.
	isClone := func(value ast.Expr) bool {
		call, ok := value.(*ast.CallExpr)
		return ok && o.object(call.Fun) != nil && nameOfClone.fits(o.object(call.Fun).Name())
	}
	if v := o.rootVariable(e); v != nil && v.Kind() == types.LocalVar && slices.ContainsFunc(o.values[v], isClone) {
		for operand(e) != nil {
			e = operand(e)
		}
	}

	for e != nil && !isReference(o.typeOf(e)) && o.variable(e) != o.rootVariable(e) {
		e = operand(e)
	}
	v := o.variable(e)
	if v == nil || v.IsField() || v.Kind() == types.PackageVar || o.names[v] == nil {
		return false
	}

	declarer := o.enclosingBody(o.names[v])
	if v.Kind() != types.LocalVar {
		return !isReference(v.Type())
	}
	if declarer != o.enclosingBody(e) || o.phaseOf(o.names[v]) != o.phaseOf(e) || o.phaseOf(e) == starting {
		return false // it outlasts the closure, the round of the loop, or start-up
	}
	return !isReference(v.Type()) || o.areNew(o.values[v], maxDistance)
}

// areNew reports whether there are values, and each points to a struct that was made for it, at most depth calls away.
func (o *origins) areNew(values []ast.Expr, depth int) bool {
	isNew := func(source ast.Expr) bool {
		if address, ok := source.(*ast.UnaryExpr); ok && address.Op == token.AND {
			local := o.variable(address.X)
			return is[*ast.CompositeLit](address.X) || local != nil && local.Kind() == types.LocalVar && o.enclosingBody(o.names[local]) == o.enclosingBody(source)
		}
		call, ok := source.(*ast.CallExpr)
		if !ok || len(o.callees[call]) != 1 {
			return o.isCall(source, "new")
		}

		var results []ast.Expr
		for _, node := range direct(o.callees[call][0].body) {
			if exit, ok := node.(*ast.ReturnStmt); ok && len(exit.Results) > 0 && !o.info.Types[exit.Results[0]].IsNil() {
				results = append(results, exit.Results[0])
			}
		}
		return depth > 0 && o.areNew(results, depth-1)
	}
	return len(values) > 0 && !slices.ContainsFunc(values, func(value ast.Expr) bool { return !isNew(value) })
}

// followCopy follows a field of a fresh struct: only what the field refers to may be older.
func (f *flow) followCopy(e ast.Expr, distance int) {
	if mayReferToMore(f.typeOf(e)) {
		f.follow(e, distance+1)
	}
}

// mayReferToMore reports whether a copy of a value can change what the original refers to, other than by naming a field.
func mayReferToMore(t types.Type) bool {
	return isReference(t) && !is[*types.Chan](t.Underlying()) && !isPlainInterface(t)
}

func (f *flow) add(node ast.Node, isSure bool) {
	f.mutations = append(f.mutations, mutation{node, f.stageOf(node), isSure})
}

// flowInto notes that v gets the value of e, within as many collections as wrapped says.
func (f *flow) flowInto(v *types.Var, e ast.Expr, distance, wrapped int) {
	t := f.typeOf(e)
	if v != nil && !f.isStandard(v) && (mayReferToMore(t) || is[*types.Tuple](t)) && max(distance, 1)+wrapped <= maxDistance {
		f.aliases = append(f.aliases, alias{v.Origin(), max(distance, 1) + wrapped})
	}
}

// follow looks at what is done with e, from which distance indirections lead to the memory in question.
func (f *flow) follow(e ast.Expr, distance int) {
	inner := max(distance-1, 0)
	switch parent := f.parents[e].(type) {
	case *ast.ParenExpr:
		f.follow(parent, distance)
	case *ast.TypeAssertExpr:
		f.followAssertion(parent, distance)
	case *ast.SliceExpr:
		if parent.X == e {
			f.follow(parent, max(distance, 1))
		}
	case *ast.StarExpr:
		f.follow(parent, inner)
	case *ast.IndexExpr:
		if parent.X == e && isReference(f.typeOf(e)) {
			f.follow(parent, inner)
		} else if parent.X == e {
			f.follow(parent, distance)
		}
	case *ast.UnaryExpr:
		if parent.Op == token.AND {
			f.follow(parent, distance+1)
		}
	case *ast.SelectorExpr:
		f.followSelector(parent, distance)
	case *ast.IncDecStmt:
		if distance == 0 {
			f.add(parent, true)
		}
	case *ast.AssignStmt:
		if !slices.Contains(parent.Lhs, e) {
			f.followAssignment(parent.Lhs[slices.Index(parent.Rhs, e)], e, distance)
		} else if distance == 0 {
			f.add(parent, true)
		}
	case *ast.ValueSpec:
		if i := slices.Index(parent.Values, e); i >= 0 {
			f.flowInto(f.variable(parent.Names[i]), e, distance, 0)
		}
	case *ast.RangeStmt:
		// An iterator may yield the elements alone, in the place of the keys.
		element := parent.Value
		if element == nil && is[*types.Signature](f.typeOf(e).Underlying()) {
			element = parent.Key
		}
		if parent.X == e && element != nil {
			f.flowInto(f.variable(element), element, inner, 0)
		}
	case *ast.ReturnStmt:
		if function := f.functionAround(parent); function != nil {
			f.flowInto(function.signature.Results().At(slices.Index(parent.Results, e)), e, distance, 0)
		}
	case *ast.SendStmt:
		if parent.Value == e && mayReferToMore(f.typeOf(e)) && !f.isStructOfProgram(f.typeOf(e)) {
			f.add(parent, false)
		}
	case *ast.KeyValueExpr, *ast.CompositeLit:
		f.followElement(e, distance)
	case *ast.CallExpr:
		if parent.Fun != e {
			f.followArgument(parent, e, distance)
		} else if f.madeOnceBy(f.variable(e)) != nil {
			f.followResult(parent, 0, 1)
		}
	}
}

// followAssertion also knows the variable of a type switch, which each case declares anew.
func (f *flow) followAssertion(assertion *ast.TypeAssertExpr, distance int) {
	choice, isSwitch := f.parents[f.parents[assertion]].(*ast.TypeSwitchStmt)
	if !isSwitch || assertion.Type != nil {
		f.follow(assertion, distance)
		return
	}
	for _, clause := range choice.Body.List {
		if v, ok := f.info.Implicits[clause].(*types.Var); ok {
			f.flowInto(v, assertion.X, distance, 0)
		}
	}
}

// madeOnceBy returns the type of the value that v returns, if the user has v from sync.OnceValue, and otherwise nil.
func (o *origins) madeOnceBy(v *types.Var) types.Type {
	isOnce := func(source ast.Expr) bool { return o.isCall(source, "sync.OnceValue", "sync.OnceValues") }
	if !slices.ContainsFunc(o.sources[v], isOnce) || !o.packageOf(v).isOwn() {
		return nil
	}
	if signature, ok := v.Type().Underlying().(*types.Signature); ok {
		return firstResult(signature).Type()
	}
	return nil
}

// isStructOfProgram reports whether t is a struct outside the standard library, or points to one.
func (x *index) isStructOfProgram(t types.Type) bool {
	named, isNamed := pointee(t).(*types.Named)
	return is[*types.Struct](pointee(t).Underlying()) && (!isNamed || !x.isStandard(named.Obj()))
}

func (f *flow) followAssignment(target, e ast.Expr, distance int) {
	wrapped := 0
	for step := target; step != nil && f.variable(step) == nil; step = operand(step) {
		if is[*ast.IndexExpr](step) || is[*ast.StarExpr](step) {
			wrapped++
		}
	}
	f.flowInto(f.changedVariable(target), e, distance, wrapped)
}

func (f *flow) followResult(call *ast.CallExpr, index, distance int) {
	if !is[*types.Tuple](f.typeOf(call)) {
		f.follow(call, distance)
	} else if assignment, ok := f.parents[call].(*ast.AssignStmt); ok && index < len(assignment.Lhs) {
		f.followAssignment(assignment.Lhs[index], call, distance)
	} else if function := f.functionAround(call); function != nil && is[*ast.ReturnStmt](f.parents[call]) {
		f.flowInto(function.signature.Results().At(index), call, distance, 0)
	}
}

func (f *flow) followElement(e ast.Expr, distance int) {
	literal, ok := f.parents[e].(*ast.CompositeLit)
	if !ok {
		literal = f.parents[f.parents[e]].(*ast.CompositeLit)
	}

	if !is[*types.Struct](pointee(f.typeOf(literal)).Underlying()) && mayReferToMore(f.typeOf(e)) {
		f.follow(literal, max(distance, 1)+1)
	}
	for field, value := range f.fieldValues(literal) {
		if value == e {
			f.flowInto(field, e, distance, 0)
		}
	}
}

func (f *flow) followSelector(selector *ast.SelectorExpr, distance int) {
	holder := f.typeOf(selector.X)
	if field := f.variable(selector); field != nil {
		if f.isStandard(field) && isReference(holder) {
			f.follow(selector, max(distance-1, 0))
		} else if f.isStandard(field) {
			f.follow(selector, distance)
		}
		return
	}

	method, ok := f.object(selector).(*types.Func)
	if promoter := f.promoter(selector); !ok || method.Signature().Recv() == nil || promoter != nil && promoter != f.from {
		return
	}
	bodies := membersOf[*function](f.cell(selector.Sel))
	for _, body := range bodies {
		if self := body.signature.Recv(); self != nil && mayReferToMore(self.Type()) {
			f.aliases = append(f.aliases, alias{self, max(distance, 1)})
		}
	}

	call, isCalled := f.parents[selector].(*ast.CallExpr)
	switch self := method.Signature().Recv().Type(); {
	case len(bodies) > 0 || !isCalled || !f.isStandard(method) || types.IsInterface(self) || !isReference(self):
	case hasPrefix(method.Name(), "Set", "Add", "Sub", "Mul", "Del", "Write", "Reset", "Push", "Insert", "Remove", "Move", "Store", "Swap",
		"CompareAnd", "LoadOr", "LoadAnd", "Clear", "Truncate", "ReadFrom", "And", "Or", "Init", "Unmarshal"),
		method.Signature().Recv().Name() == "z": // by the convention of math/big
		if distance <= 1 {
			f.add(call, true)
		}
	case method.Name() == "Load":
		f.followResult(call, 0, 1)
	}
}

func (f *flow) followArgument(call *ast.CallExpr, e ast.Expr, distance int) {
	if !mayReferToMore(f.typeOf(e)) {
		return
	}
	position, name, callee := slices.Index(call.Args, e), f.calleeName(call), f.object(call.Fun)
	isTarget := distance <= 1

	switch {
	case name == "unsafe.Pointer" || name == "reflect.ValueOf":
		f.add(call, false)
	case f.info.Types[call.Fun].IsType(), name == "append" && position == 0:
		f.follow(call, max(distance, 1))
	case hasPrefix(name, "maps.All", "maps.Values", "slices.All", "slices.Values", "slices.Backward"):
		f.follow(call, distance)
	case name == "append":
		if !call.Ellipsis.IsValid() && distance < maxDistance {
			f.follow(call, max(distance, 1)+1)
		}
	case f.isInstrument(callee):
	case f.fillsArgument(call, position):
		if isTarget {
			f.add(call, true)
		}
	case len(f.callees[call]) > 0:
		for _, body := range f.callees[call] {
			params, wrapped := body.signature.Params(), 0
			if body.signature.Variadic() && position >= params.Len()-1 && !call.Ellipsis.IsValid() {
				wrapped = 1
			}
			if params.Len() > 0 {
				f.flowInto(params.At(min(position, params.Len()-1)), e, distance, wrapped)
			}
		}
	case is[*types.Builtin](callee), callee != nil && f.isStandard(callee), f.isStructOfProgram(f.typeOf(e)):
	case f.stageOf(call) != never && !is[*types.Interface](f.typeOf(e).Underlying()):
		f.add(call, false)
	}
}

// fillsArgument reports whether a call is known to change what an argument refers to. Decoders of other modules count
// by their names, since they work by reflection.
func (x *index) fillsArgument(call *ast.CallExpr, position int) bool {
	callee, name := x.object(call.Fun), x.calleeName(call)
	signature, ok := x.typeOf(call.Fun).Underlying().(*types.Signature)
	if callee == nil || !ok || signature.Params().Len() == 0 {
		return false
	}

	param := signature.Params().At(min(position, signature.Params().Len()-1)).Type()
	if slice, ok := param.(*types.Slice); ok && signature.Variadic() {
		param = slice.Elem()
	}
	isPassedOn := len(call.Args) > position && types.IsInterface(x.typeOf(call.Args[position])) && !x.isStandard(callee)
	if methods, ok := param.Underlying().(*types.Interface); ok && methods.Empty() && !isPassedOn {
		if nameOfDecoder.fits(callee.Name()) {
			return true
		}
	}

	switch function, _ := callee.(*types.Func); {
	case hasPrefix(name, "io.Read", "crypto/rand.Read", "io.Reader.Read"),
		strings.HasPrefix(name, "encoding/") && position == 0 && hasPrefix(callee.Name(), "Put", "Encode", "Decode") && !strings.HasSuffix(name, "String"):
		return is[*types.Slice](param.Underlying())
	case position > 0 || function != nil && function.Signature().Recv() != nil:
		return false
	case typeName(param) == "io.Writer" && x.isStandard(callee):
		return !types.IsInterface(x.typeOf(call.Args[0]))
	case strings.HasPrefix(name, "sort."):
		return !strings.Contains(name, "Sorted") && !strings.Contains(name, "Search")
	}
	return x.changesSubject(call) || changesAtomically(name) ||
		hasPrefix(name, "slices.Sort", "slices.Reverse", "slices.Delete", "slices.Insert", "slices.Compact") && !hasPrefix(name, "slices.Sorted")
}
