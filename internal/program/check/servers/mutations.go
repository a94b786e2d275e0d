package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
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
	for _, pkg := range l.Packages {
		for _, file := range pkg.Files {
			for node := range ast.Preorder(file) {
				m.recordMention(node)
			}
		}
	}
	return m
}

func (m *mutationFinder) recordMention(node ast.Node) {
	name, ok := node.(*ast.Ident)
	if !ok || m.Info.Uses[name] == nil {
		return
	}
	selector, isSelected := m.Parents[name].(*ast.SelectorExpr)
	isSelected = isSelected && selector.Sel == name

	switch v := m.Variable(name); {
	case v != nil && isSelected:
		m.mentions[v] = append(m.mentions[v], selector)
	case v != nil && !v.IsField():
		m.mentions[v] = append(m.mentions[v], name)
	case v == nil && isSelected:
		if field := m.Promoter(selector); field != nil {
			m.mentions[field] = append(m.mentions[field], selector.X)
		}
	}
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
		case a.distance == 0 && a.variable.IsField() && m.isFresh(source.Operand(e)):
			f.followCopy(e, 0)
		default:
			f.follow(e, a.distance)
		}
	}

	// A result is mentioned by the calls of its function.
	for _, call := range m.callsFor[a.variable] {
		f.followResult(call.Call, call.Index, a.distance)
	}
	return f
}

// isFresh reports whether e is a struct that its function has just made or copied, or a part of one.
func (o *origins) isFresh(e ast.Expr) bool {
	// A clone that is changed at some depth has been copied to that depth.
	isClone := func(value ast.Expr) bool {
		call, ok := value.(*ast.CallExpr)
		return ok && o.Object(call.Fun) != nil && nameOfClone.fits(o.Object(call.Fun).Name())
	}
	if v := o.RootVariable(e); v != nil && v.Kind() == types.LocalVar && slices.ContainsFunc(o.Values[v], isClone) {
		for source.Operand(e) != nil {
			e = source.Operand(e)
		}
	}

	for e != nil && !isReference(o.TypeOf(e)) && o.Variable(e) != o.RootVariable(e) {
		e = source.Operand(e)
	}
	v := o.Variable(e)
	if v == nil || v.IsField() || v.Kind() == types.PackageVar || o.names[v] == nil {
		return false
	}

	declarer := o.EnclosingBody(o.names[v])
	if v.Kind() != types.LocalVar {
		return !isReference(v.Type())
	}
	if declarer != o.EnclosingBody(e) || o.phaseOf(o.names[v]) != o.phaseOf(e) || o.phaseOf(e) == starting {
		return false // it outlasts the closure, the round of the loop, or start-up
	}
	return !isReference(v.Type()) || o.areNew(o.Values[v], maxDistance)
}

// areNew reports whether there are values, and each points to a struct that was made for it, at most depth calls away.
func (o *origins) areNew(values []ast.Expr, depth int) bool {
	isNew := func(origin ast.Expr) bool {
		if address, ok := origin.(*ast.UnaryExpr); ok && address.Op == token.AND {
			local := o.Variable(address.X)
			return source.Is[*ast.CompositeLit](address.X) || local != nil && local.Kind() == types.LocalVar && o.EnclosingBody(o.names[local]) == o.EnclosingBody(origin)
		}
		call, ok := origin.(*ast.CallExpr)
		if !ok || len(o.Callees[call]) != 1 {
			return o.IsCall(origin, "new")
		}

		var results []ast.Expr
		for _, node := range source.Direct(o.Callees[call][0].Body) {
			if exit, ok := node.(*ast.ReturnStmt); ok && len(exit.Results) > 0 && !o.Info.Types[exit.Results[0]].IsNil() {
				results = append(results, exit.Results[0])
			}
		}
		return depth > 0 && o.areNew(results, depth-1)
	}
	return len(values) > 0 && !slices.ContainsFunc(values, func(value ast.Expr) bool { return !isNew(value) })
}

// followCopy follows a field of a fresh struct: only what the field refers to may be older.
func (f *flow) followCopy(e ast.Expr, distance int) {
	if mayReferToMore(f.TypeOf(e)) {
		f.follow(e, distance+1)
	}
}

// mayReferToMore reports whether a copy of a value can change what the original refers to, other than by naming a field.
func mayReferToMore(t types.Type) bool {
	return isReference(t) && !source.Is[*types.Chan](t.Underlying()) && !source.IsPlainInterface(t)
}

func (f *flow) add(node ast.Node, isSure bool) {
	f.mutations = append(f.mutations, mutation{node, f.stageOf(node), isSure})
}

// flowInto notes that v gets the value of e, within as many collections as wrapped says.
func (f *flow) flowInto(v *types.Var, e ast.Expr, distance, wrapped int) {
	t := f.TypeOf(e)
	if v != nil && !f.IsStandard(v) && (mayReferToMore(t) || source.Is[*types.Tuple](t)) && max(distance, 1)+wrapped <= maxDistance {
		f.aliases = append(f.aliases, alias{v.Origin(), max(distance, 1) + wrapped})
	}
}

// follow looks at what is done with e, from which distance indirections lead to the memory in question.
func (f *flow) follow(e ast.Expr, distance int) {
	inner := max(distance-1, 0)
	switch parent := f.Parents[e].(type) {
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
		if parent.X == e && isReference(f.TypeOf(e)) {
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
			f.flowInto(f.Variable(parent.Names[i]), e, distance, 0)
		}
	case *ast.RangeStmt:
		// An iterator may yield the elements alone, in the place of the keys.
		element := parent.Value
		if element == nil && source.Is[*types.Signature](f.TypeOf(e).Underlying()) {
			element = parent.Key
		}
		if parent.X == e && element != nil {
			f.flowInto(f.Variable(element), element, inner, 0)
		}
	case *ast.ReturnStmt:
		if function := f.FunctionAround(parent); function != nil {
			f.flowInto(function.Signature.Results().At(slices.Index(parent.Results, e)), e, distance, 0)
		}
	case *ast.SendStmt:
		if parent.Value == e && mayReferToMore(f.TypeOf(e)) && !f.isStructOfProgram(f.TypeOf(e)) {
			f.add(parent, false)
		}
	case *ast.KeyValueExpr, *ast.CompositeLit:
		f.followElement(e, distance)
	case *ast.CallExpr:
		if parent.Fun != e {
			f.followArgument(parent, e, distance)
		} else if f.madeOnceBy(f.Variable(e)) != nil {
			f.followResult(parent, 0, 1)
		}
	}
}

// followAssertion also knows the variable of a type switch, which each case declares anew.
func (f *flow) followAssertion(assertion *ast.TypeAssertExpr, distance int) {
	choice, isSwitch := f.Parents[f.Parents[assertion]].(*ast.TypeSwitchStmt)
	if !isSwitch || assertion.Type != nil {
		f.follow(assertion, distance)
		return
	}
	for _, clause := range choice.Body.List {
		if v, ok := f.Info.Implicits[clause].(*types.Var); ok {
			f.flowInto(v, assertion.X, distance, 0)
		}
	}
}

// madeOnceBy returns the type of the value that v returns, if the user has v from sync.OnceValue, and otherwise nil.
func (o *origins) madeOnceBy(v *types.Var) types.Type {
	isOnce := func(origin ast.Expr) bool { return o.IsCall(origin, "sync.OnceValue", "sync.OnceValues") }
	if !slices.ContainsFunc(o.sources[v], isOnce) || !o.PackageOf(v).IsOwn() {
		return nil
	}
	if signature, ok := v.Type().Underlying().(*types.Signature); ok {
		return firstResult(signature).Type()
	}
	return nil
}

// isStructOfProgram reports whether t is a struct outside the standard library, or points to one.
func (s *server) isStructOfProgram(t types.Type) bool {
	named, isNamed := source.Pointee(t).(*types.Named)
	return source.Is[*types.Struct](source.Pointee(t).Underlying()) && (!isNamed || !s.IsStandard(named.Obj()))
}

func (f *flow) followAssignment(target, e ast.Expr, distance int) {
	wrapped := 0
	for step := target; step != nil && f.Variable(step) == nil; step = source.Operand(step) {
		if source.Is[*ast.IndexExpr](step) || source.Is[*ast.StarExpr](step) {
			wrapped++
		}
	}
	f.flowInto(f.ChangedVariable(target), e, distance, wrapped)
}

func (f *flow) followResult(call *ast.CallExpr, index, distance int) {
	if !source.Is[*types.Tuple](f.TypeOf(call)) {
		f.follow(call, distance)
	} else if assignment, ok := f.Parents[call].(*ast.AssignStmt); ok && index < len(assignment.Lhs) {
		f.followAssignment(assignment.Lhs[index], call, distance)
	} else if function := f.FunctionAround(call); function != nil && source.Is[*ast.ReturnStmt](f.Parents[call]) {
		f.flowInto(function.Signature.Results().At(index), call, distance, 0)
	}
}

func (f *flow) followElement(e ast.Expr, distance int) {
	literal, ok := f.Parents[e].(*ast.CompositeLit)
	if !ok {
		literal = f.Parents[f.Parents[e]].(*ast.CompositeLit)
	}

	if !source.Is[*types.Struct](source.Pointee(f.TypeOf(literal)).Underlying()) && mayReferToMore(f.TypeOf(e)) {
		f.follow(literal, max(distance, 1)+1)
	}
	for field, value := range f.FieldValues(literal) {
		if value == e {
			f.flowInto(field, e, distance, 0)
		}
	}
}

func (f *flow) followSelector(selector *ast.SelectorExpr, distance int) {
	holder := f.TypeOf(selector.X)
	if field := f.Variable(selector); field != nil {
		if f.IsStandard(field) && isReference(holder) {
			f.follow(selector, max(distance-1, 0))
		} else if f.IsStandard(field) {
			f.follow(selector, distance)
		}
		return
	}

	method, ok := f.Object(selector).(*types.Func)
	if promoter := f.Promoter(selector); !ok || method.Signature().Recv() == nil || promoter != nil && promoter != f.from {
		return
	}
	bodies := source.MembersOf[*source.Function](f.Cell(selector.Sel))
	for _, body := range bodies {
		if self := body.Signature.Recv(); self != nil && mayReferToMore(self.Type()) {
			f.aliases = append(f.aliases, alias{self, max(distance, 1)})
		}
	}

	call, isCalled := f.Parents[selector].(*ast.CallExpr)
	switch self := method.Signature().Recv().Type(); {
	case len(bodies) > 0 || !isCalled || !f.IsStandard(method) || types.IsInterface(self) || !isReference(self):
	case source.HasPrefix(method.Name(), "Set", "Add", "Sub", "Mul", "Del", "Write", "Reset", "Push", "Insert", "Remove", "Move", "Store", "Swap",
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
	if !mayReferToMore(f.TypeOf(e)) {
		return
	}
	position, name, callee := slices.Index(call.Args, e), f.CalleeName(call), f.Object(call.Fun)
	isTarget := distance <= 1

	switch {
	case name == "unsafe.Pointer" || name == "reflect.ValueOf":
		f.add(call, false)
	case f.Info.Types[call.Fun].IsType(), name == "append" && position == 0:
		f.follow(call, max(distance, 1))
	case source.HasPrefix(name, "maps.All", "maps.Values", "slices.All", "slices.Values", "slices.Backward"):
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
	case len(f.Callees[call]) > 0:
		for _, body := range f.Callees[call] {
			params, wrapped := body.Signature.Params(), 0
			if body.Signature.Variadic() && position >= params.Len()-1 && !call.Ellipsis.IsValid() {
				wrapped = 1
			}
			if params.Len() > 0 {
				f.flowInto(params.At(min(position, params.Len()-1)), e, distance, wrapped)
			}
		}
	case source.Is[*types.Builtin](callee), callee != nil && f.IsStandard(callee), f.isStructOfProgram(f.TypeOf(e)):
	case f.stageOf(call) != never && !source.Is[*types.Interface](f.TypeOf(e).Underlying()):
		f.add(call, false)
	}
}

// fillsArgument reports whether a call is known to change what an argument refers to. Decoders of other modules count
// by their names, since they work by reflection.
func (s *server) fillsArgument(call *ast.CallExpr, position int) bool {
	callee, name := s.Object(call.Fun), s.CalleeName(call)
	signature, ok := s.TypeOf(call.Fun).Underlying().(*types.Signature)
	if callee == nil || !ok || signature.Params().Len() == 0 {
		return false
	}

	param := signature.Params().At(min(position, signature.Params().Len()-1)).Type()
	if slice, ok := param.(*types.Slice); ok && signature.Variadic() {
		param = slice.Elem()
	}
	isPassedOn := len(call.Args) > position && types.IsInterface(s.TypeOf(call.Args[position])) && !s.IsStandard(callee)
	if methods, ok := param.Underlying().(*types.Interface); ok && methods.Empty() && !isPassedOn {
		if nameOfDecoder.fits(callee.Name()) {
			return true
		}
	}

	switch function, _ := callee.(*types.Func); {
	case source.HasPrefix(name, "io.Read", "crypto/rand.Read", "io.Reader.Read"),
		strings.HasPrefix(name, "encoding/") && position == 0 && source.HasPrefix(callee.Name(), "Put", "Encode", "Decode") && !strings.HasSuffix(name, "String"):
		return source.Is[*types.Slice](param.Underlying())
	case position > 0 || function != nil && function.Signature().Recv() != nil:
		return false
	case typeName(param) == "io.Writer" && s.IsStandard(callee):
		return !types.IsInterface(s.TypeOf(call.Args[0]))
	case strings.HasPrefix(name, "sort."):
		return !strings.Contains(name, "Sorted") && !strings.Contains(name, "Search")
	}
	return s.changesSubject(call) || source.ChangesAtomically(name) ||
		source.HasPrefix(name, "slices.Sort", "slices.Reverse", "slices.Delete", "slices.Insert", "slices.Compact") && !source.HasPrefix(name, "slices.Sorted")
}
