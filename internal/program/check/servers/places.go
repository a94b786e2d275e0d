package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A region says to whom memory belongs. If an expression may mean several, the greatest counts.
type region int8

const (
	unknown    region = iota // a request's own memory, or memory that cannot be traced
	private                  // it lasts, and each copy has its own
	likelyData               // it has a type that the state holds, but may not be stored yet
	inData                   // it is reached from the spine
	inSpine                  // a root, a shared field of the spine, or the map or slice in one
)

// A place is memory, named by the nearest variable or field.
type place struct {
	region   region
	variable *types.Var
}

func (p place) isShared() bool { return p.region >= likelyData }

// origins knows where the values of a server's variables come from, whatever its roots are. Unlike
// index.values it covers receivers, results, loops and dynamic calls, and only code that runs.
type origins struct {
	*server
	sources   map[*types.Var][]ast.Expr
	made      map[*types.Var]phase              // the latest phase in which a local variable, or the struct of a field, is made
	names     map[*types.Var]*ast.Ident         // the declarations
	resultOf  map[*types.Var]*types.Func        // by the first results of declared functions
	allocated map[*types.Var]bool               // the fields of the structs that serving code makes on the heap
	callsFor  map[*types.Var][]source.ResultKey // by all results
}

func newOrigins(s *server) *origins {
	o := &origins{
		server: s, sources: map[*types.Var][]ast.Expr{}, made: map[*types.Var]phase{},
		names: map[*types.Var]*ast.Ident{}, resultOf: map[*types.Var]*types.Func{}, callsFor: map[*types.Var][]source.ResultKey{},
		allocated: map[*types.Var]bool{},
	}
	for name, object := range s.Info.Defs {
		if v, ok := object.(*types.Var); ok && s.Parents[name] != nil {
			o.names[v] = name
		}
	}
	for object := range s.Bodies {
		if f, ok := object.(*types.Func); ok && firstResult(f.Signature()) != nil {
			o.resultOf[firstResult(f.Signature())] = f
		}
	}

	for _, node := range s.running {
		o.recordOrigins(node)
	}
	return o
}

func (o *origins) addSource(v *types.Var, value ast.Expr) {
	if v != nil && value != nil && !o.IsStandard(v) && !o.Info.Types[value].IsNil() {
		o.sources[v.Origin()] = append(o.sources[v.Origin()], value)
	}
}

func (o *origins) recordOrigins(node ast.Node) {
	var previous ast.Expr
	for v, value := range o.AssignedValues(node) {
		if value != previous { // a call stands for its first result
			o.addSource(v, value)
		}
		previous = value
	}

	switch node := node.(type) {
	case *ast.Ident:
		if v, ok := o.Info.Defs[node].(*types.Var); ok && !v.IsField() {
			o.made[v] = max(o.made[v], o.phaseOf(node))
			o.recordMade(v.Type(), node)
		}
	case *ast.RangeStmt:
		if source.Is[*types.Chan](o.TypeOf(node.X).Underlying()) {
			// The variable is made anew for each value, which is no longer a part of the channel.
			if v := o.Variable(node.Key); v != nil && node.Tok == token.DEFINE {
				o.made[v] = serving
			}
			return
		}
		o.addSource(o.Variable(node.Key), &ast.IndexExpr{X: node.X})
		o.addSource(o.Variable(node.Value), &ast.IndexExpr{X: node.X})
	case *ast.ReturnStmt:
		if len(node.Results) > 0 {
			o.addSource(firstResult(o.FunctionAround(node).Signature), node.Results[0])
		}
	case *ast.CompositeLit:
		o.recordMade(source.Pointee(o.TypeOf(node)), node)
		if fields, ok := o.TypeOf(node).Underlying().(*types.Struct); ok && source.Is[*ast.UnaryExpr](o.Parents[node]) && o.phaseOf(node) == serving {
			for field := range fields.Fields() {
				o.allocated[field.Origin()] = true
			}
		}
		for field, value := range o.FieldValues(node) {
			o.addSource(field, value)
		}
	case *ast.CallExpr:
		if o.IsCall(node, "new") {
			o.recordMade(source.Pointee(o.TypeOf(node)), node)
		}
		for _, f := range o.Callees[node] {
			args := f.Arguments(node)
			for i := range min(f.Signature.Params().Len(), len(args)) {
				o.addSource(f.Signature.Params().At(i), args[i])
			}
			for i := range f.Signature.Results().Len() {
				result := f.Signature.Results().At(i)
				o.callsFor[result] = append(o.callsFor[result], source.ResultKey{Call: node, Index: i})
			}
		}
	case *ast.SelectorExpr:
		for _, f := range source.MembersOf[*source.Function](o.Cell(node.Sel)) {
			o.addSource(f.Signature.Recv(), node.X)
		}
	}
}

func firstResult(signature *types.Signature) *types.Var {
	if signature.Results().Len() == 0 {
		return nil
	}
	return signature.Results().At(0)
}

func (o *origins) recordMade(t types.Type, at ast.Node) {
	if fields, ok := t.Underlying().(*types.Struct); ok {
		p := o.phaseOf(at)
		for field := range fields.Fields() {
			if o.made[field.Origin()] < p && !o.IsStandard(field) {
				o.made[field.Origin()] = p
				o.recordMade(field.Type(), at)
			}
		}
	}
}

// lasts reports whether a variable or field exists from start-up on, rather than for each request.
func (o *origins) lasts(v *types.Var) bool {
	return v.Kind() == types.PackageVar || o.made[v] == starting || o.made[v] == background
}

// A locator finds the places that expressions mean, for one choice of roots.
type locator struct {
	*origins
	state    *state
	aliases  map[*types.Var]*types.Var // variables whose map or address start-up has put into the spine, and where
	referred map[*types.Var]place      // the results of referent
}

func newLocator(o *origins, s *state) *locator {
	l := &locator{origins: o, state: s, aliases: map[*types.Var]*types.Var{}, referred: map[*types.Var]place{}}
	for _, part := range s.spine {
		if part.isShared {
			l.addAliases(part.variable, part.variable)
		}
	}
	return l
}

func (l *locator) addAliases(v, shared *types.Var) {
	if !isReference(v.Type()) {
		return
	}
	for _, origin := range l.sources[v] {
		if address, ok := origin.(*ast.UnaryExpr); ok && address.Op == token.AND {
			origin = address.X
		}
		aliases := []*types.Var{l.Variable(origin)}
		if call, ok := origin.(*ast.CallExpr); ok {
			for _, f := range l.Callees[call] {
				aliases = append(aliases, firstResult(f.Signature))
			}
		}

		for _, alias := range aliases {
			if alias != nil && l.aliases[alias] == nil && l.phaseOf(origin) != serving {
				l.aliases[alias] = shared
				l.addAliases(alias, shared)
			}
		}
	}
}

// isReference reports whether a copy of a value of type t refers to the same memory as the original.
func isReference(t types.Type) bool {
	switch t.Underlying().(type) {
	case *types.Pointer, *types.Map, *types.Slice, *types.Chan, *types.Interface:
		return true
	}
	return false
}

// contents returns the place that a method or a function such as delete works on, if it is given e.
func (l *locator) contents(e ast.Expr) place { return l.locate(e, isReference(l.TypeOf(e))) }

// locate returns the place of e or, if indirect is set, of what e refers to.
func (l *locator) locate(e ast.Expr, indirect bool) place {
	e = ast.Unparen(e)
	if v := l.Variable(e); v != nil && v.IsField() {
		return l.locateField(source.Operand(e), v, indirect)
	} else if v != nil {
		return l.locateVariable(v, indirect)
	}

	switch e := e.(type) {
	case *ast.StarExpr:
		return l.locate(e.X, true)
	case *ast.TypeAssertExpr, *ast.SliceExpr:
		return l.contents(source.Operand(e))
	case *ast.UnaryExpr:
		if e.Op == token.AND {
			return l.locate(e.X, false)
		}
	case *ast.IndexExpr:
		if indirect {
			return elementOf(l.contents(e.X))
		}
		return l.contents(e.X)
	case *ast.CallExpr:
		return l.locateResult(e)
	}
	return place{}
}

func elementOf(collection place) place {
	collection.region = min(collection.region, inData)
	return collection
}

func (l *locator) locateResult(call *ast.CallExpr) place {
	if source.HasPrefix(l.CalleeName(call), "sync.(*Map).Load", "sync/atomic.(*Pointer).Load", "sync/atomic.(*Value).Load") {
		return elementOf(l.contents(source.Operand(call.Fun)))
	}

	var results []place
	for _, f := range l.Callees[call] {
		if result := firstResult(f.Signature); result != nil {
			results = append(results, l.locateVariable(result, true))
		}
	}
	return either(results)
}

// either returns the place of an expression that means one of several. It is private only if all are.
func either(places []place) place {
	if len(places) == 0 {
		return place{}
	}
	greatest := slices.MaxFunc(places, func(a, b place) int { return int(a.region - b.region) })
	if greatest.region == private && slices.Contains(places, place{}) {
		return place{}
	}
	return greatest
}

func (l *locator) locateVariable(v *types.Var, indirect bool) place {
	if l.state.parts[v] != nil {
		return place{inSpine, v}
	}
	if shared := l.aliases[v]; shared != nil && (indirect || !isReference(v.Type())) {
		return place{inSpine, shared}
	}
	if indirect {
		if p := l.referent(v); p.isShared() || p.region == private && v.Kind() != types.PackageVar {
			return p
		}
	}
	if l.lasts(v) {
		return place{private, v}
	}
	return place{}
}

// referent returns the place to which the values of a variable refer.
func (l *locator) referent(v *types.Var) place {
	if p, ok := l.referred[v]; ok {
		return p
	}
	l.referred[v] = place{} // ends a cycle

	var places []place
	for _, origin := range l.sources[v] {
		takesAddress := v.Kind() == types.RecvVar && isReference(v.Type()) && !isReference(l.TypeOf(origin))
		places = append(places, l.locate(origin, !takesAddress))
	}
	l.referred[v] = either(places)
	return l.referred[v]
}

func (l *locator) locateField(holder ast.Expr, field *types.Var, indirect bool) place {
	outer := l.locate(holder, indirect || isReference(l.TypeOf(holder)))
	if outer.region == unknown && !indirect && l.isTemporary(holder) {
		return place{}
	}

	// A struct may occur both in the spine and in data, or be made anew by requests.
	part := l.state.parts[field]
	switch {
	case l.IsStandard(field):
		return outer
	case part != nil && part.isShared && outer.region != inData && (outer.region == inSpine || l.lasts(field)):
		return place{inSpine, field}
	case part != nil && !part.isShared || l.state.isNamedOwn(field):
		if indirect && l.referent(field).region == inSpine {
			return l.referent(field)
		}
		return place{private, field}
	case outer.region >= inData:
		return place{inData, field}
	case indirect && l.referent(field).isShared():
		return l.referent(field)
	case outer.region == private && part != nil:
		return place{likelyData, field}
	case outer.region == private && l.state.data[field] != nil && isReference(l.TypeOf(holder)) && l.isAssignedWhileServing(outer.variable):
		return place{likelyData, field} // as a job that waits in a private list, and is in a shared map too
	case outer.region == private && l.state.data[field] != nil && hasField(outer.variable, field):
		return outer // the field is shared in other values, so only the variable's name leads to a remedy
	case outer.region == private && l.state.isSubject(field) && hasField(outer.variable, field):
		return place{private, field}
	case outer.region == private && (!l.lasts(field) || !l.state.isSubject(field)):
		return outer
	case part != nil || l.state.data[field] != nil:
		return place{likelyData, field}
	case l.lasts(field):
		return place{private, field}
	}
	return place{}
}

// isAssignedWhileServing reports whether serving code assigns to v or to an element of it.
func (o *origins) isAssignedWhileServing(v *types.Var) bool {
	return slices.ContainsFunc(o.Writes[v], func(write ast.Node) bool { return o.phaseOf(write) == serving })
}

// hasField reports whether v is a struct with the field, or points to one.
func hasField(v, field *types.Var) bool {
	fields, ok := source.Pointee(v.Type()).Underlying().(*types.Struct)
	return ok && slices.Contains(slices.Collect(fields.Fields()), field)
}

// isTemporary reports whether e is a struct in a local variable, or a field of one.
func (l *locator) isTemporary(e ast.Expr) bool {
	for ; e != nil; e = source.Operand(e) {
		if isReference(l.TypeOf(e)) {
			return false
		}
	}
	return true
}
