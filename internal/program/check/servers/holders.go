package servers

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/woven/resources"
)

// A role says what a lasting variable or field means to the copies of a server.
type role int8

const (
	holdsState       role = iota + 1 // serving code changes it, or its elements
	holdsKey                         // start-up draws it at random, and serving code reads it
	holdsWork                        // a channel in which accepted work waits
	guardsState                      // a lock under which state changes, or the sync.Once that makes some
	holdsConnections                 // a set whose entries are of no use without their sockets or goroutines
	tracksProcess                    // it tells how far this process has come, or describes its connections
)

// isWanted reports whether the copies are to share what has the role.
func (r role) isWanted() bool { return r <= guardsState }

// An asset is a variable or field with a role.
type asset struct {
	variable *types.Var
	role     role
	at       ast.Node     // what shows the role
	path     []*types.Var // from the holder to the variable, both included
	seen     *types.Var   // the observed place at or behind the variable, if no rule shows the role
}

// A holder is a variable that exists from start-up on, with the assets that it leads to.
type holder struct {
	variable *types.Var
	assets   []asset
}

// A survey is what is known of a server whatever its settings are. Both the choice of settings and the rules use it.
type survey struct {
	*mutationFinder
	holders     []holder
	sharedSets  []*types.Var // the sets of connections that count as state
	unmade      []string     // the roots for which a running copy has waited in vain
	isNarrow    bool         // a plan shares only what was seen to change
	callsByName bool         // the program may call methods by reflection

	sightings   []*sighting               // what running copies have seen change
	seen        map[*types.Var]*types.Var // the places among those that are state, also by their other names
	leadsToSeen map[*types.Var]bool       // the steps on the way to these, and the places themselves

	plain       *tracer                            // the accesses of the program without roots
	generated   map[*types.Var]ast.Node            // what start-up computes from random values, and the call that draws them
	toRandom    trail                              // to the calls that read crypto/rand; drawsRandom makes it
	arguments   map[*types.TypeParam][]types.Type  // those with which the user instantiates generic types and functions
	clients     map[string]bool                    // the other modules that are clients of a service, or embedded databases
	servers     map[string]bool                    // the other modules that accept connections or handle requests
	connecting  map[*types.Var]*binding            // the results of bindingOf
	ingredients map[*types.Var]map[*types.Var]bool // the results of ingredientsOf
	turns       []ast.Node                         // the result of clockTurns
}

func newSurvey(o *origins) *survey {
	s := &survey{
		mutationFinder: newMutationFinder(newLifecycle(o)),
		plain:          trace(newLocator(o, newState(newDescriber(o, nil), nil, spineRules(Copies{})))),
		connecting:     map[*types.Var]*binding{}, ingredients: map[*types.Var]map[*types.Var]bool{},
	}
	s.findTypeArguments()
	s.findGenerated()
	s.findClients()
	s.callsByName = slices.ContainsFunc(s.running, func(n ast.Node) bool {
		return source.HasPrefix(s.CalleeName(n), "reflect.Value.Method", "reflect.Type.Method", "text/template.(*Template).Execute", "html/template.(*Template).Execute")
	})

	s.findHolders()
	return s
}

// sharing returns a survey in which some sets of connections count as state.
func (s *survey) sharing(sets []*types.Var) *survey {
	if len(sets) == 0 {
		return s
	}
	other := *s
	other.sharedSets, other.holders, other.ingredients = sets, nil, map[*types.Var]map[*types.Var]bool{}
	other.findHolders()
	return &other
}

func (s *survey) findHolders() {
	for _, v := range s.rootVariables() {
		if !s.mayHold(v) && (!s.leadsToSeen[v] || s.isOfManyGoroutines(v)) {
			continue
		}
		if assets := s.assetsOf(v); len(assets) > 0 {
			s.holders = append(s.holders, holder{v, assets})
		}
	}
	s.addSeenHolders()

	// A lock matters only if state changes under it.
	var guards []*types.Var
	for _, h := range s.holders {
		guards = append(guards, s.guardsOf(h.assets)...)
	}
	for i, h := range s.holders {
		s.holders[i].assets = slices.DeleteFunc(h.assets, func(a asset) bool { return a.role == guardsState && !slices.Contains(guards, a.variable) })
	}
	s.holders = slices.DeleteFunc(s.holders, func(h holder) bool { return len(h.assets) == 0 })
}

// mayHold reports whether v lasts, and is the user's or the way in which the user's code reaches a library's state.
func (s *survey) mayHold(v *types.Var) bool {
	if s.isForeign(v) || source.Is[*types.Signature](v.Type().Underlying()) && s.madeOnceBy(v) == nil || source.IsPlainInterface(v.Type()) {
		return false
	}
	if s.resultOf[v] == nil && !slices.ContainsFunc(s.mentions[v], s.mayOutlastStart) {
		return false
	}
	if v.Kind() == types.PackageVar {
		return s.PackageOf(v).IsOwn() || !nameOfScratch.fits(v.Name()) && !nameOfCache.fits(v.Name()) && !s.isSentinel(v)
	}

	f := s.functionOf(v)
	switch {
	case f == nil || s.phases[f] == 0 || s.phases[f] == serving:
		return false
	case s.resultOf[v] != nil:
		isOwn := s.isOwnCode(f.Body) || slices.ContainsFunc(s.runners[f], func(call *ast.CallExpr) bool { return s.isOwnCode(call) })
		return isOwn && s.isMade(v)
	case v.Kind() == types.ParamVar:
		return s.namesLiteral(v)
	}
	if v.Kind() != types.LocalVar || !s.isOwnCode(f.Body) && !s.isCapturedByHandler(v) || !s.lasts(v) || s.isAtEnd(s.names[v]) {
		return false
	}

	// A second name for a field is often a helper's, which may run again.
	isMade := func(origin ast.Expr) bool { return s.Variable(origin) == nil || !s.Variable(origin).IsField() }
	isSecondName := len(s.sources[v]) > 0 && !slices.ContainsFunc(s.sources[v], isMade)
	return s.isUsedWhileServing(v) || s.isAlwaysMade(v) && !isSecondName
}

// isSentinel reports whether v only marks something: it is a struct of constants without a lock, and the program never
// looks inside. The changes of its fields are those of other values of its type.
func (s *survey) isSentinel(v *types.Var) bool {
	isSelected := func(e ast.Expr) bool {
		selector, ok := s.Parents[e].(*ast.SelectorExpr)
		return ok && selector.X == e
	}
	isLock := func(t types.Type) bool { return source.HasPrefix(typeName(t), "sync.") }
	if len(s.sources[v]) != 1 || !s.isStructOfProgram(v.Type()) || hasFieldOfType(source.Pointee(v.Type()), isLock) || slices.ContainsFunc(s.mentions[v], isSelected) {
		return false
	}

	value := s.sources[v][0]
	if address, ok := value.(*ast.UnaryExpr); ok {
		value = address.X
	}
	literal, ok := value.(*ast.CompositeLit)
	if !ok {
		return false
	}
	for _, e := range s.FieldValues(literal) {
		if s.Info.Types[e].Value == nil {
			return false
		}
	}
	return true
}

// mayOutlastStart reports whether a mention of a variable lies in code that runs after start-up, or may hand its value on.
func (s *survey) mayOutlastStart(e ast.Expr) bool {
	if at := s.stageOf(e); at != atStart {
		return at != never
	}
	switch parent := s.Parents[e].(type) {
	case *ast.RangeStmt, *ast.BinaryExpr:
		return false
	case *ast.CallExpr:
		return !s.IsCall(parent, "len")
	}
	return true
}

// systemModule keeps track of what the operating system has given to one process, such as its mapped files.
const systemModule = "golang.org/x/sys"

// findClients finds the modules that dial and never accept, and those of embedded databases. Their pools and buffers
// change with each request, and mean nothing to another process.
func (s *survey) findClients() {
	dials, serves := map[string]bool{}, map[string]bool{}
	for _, node := range s.running {
		if !source.Is[*ast.SelectorExpr](node) {
			continue
		}
		name := source.FullName(s.Object(node))
		isDial := source.HasPrefix(name, "net.Dial", "net.(*Dialer).", "crypto/tls.Dial", "net/http.(*Client).Do")
		isServe := source.HasPrefix(name, "net.Listener.Accept", "net/http.Hijacker", "net/http.ResponseWriter", "net/http.Error")
		if !isDial && !isServe {
			continue
		}
		if pkg := s.PackageOf(s.Declaration(node)); pkg != nil && !pkg.IsOwn() {
			dials[pkg.ModulePath()] = dials[pkg.ModulePath()] || isDial
			serves[pkg.ModulePath()] = serves[pkg.ModulePath()] || isServe
		}
	}

	s.clients, s.servers = map[string]bool{systemModule: true}, serves
	for _, pkg := range s.Packages {
		if module := pkg.ModulePath(); !pkg.IsOwn() && (dials[module] && !serves[module] || isDatabase(pkg.ImportPath)) {
			s.clients[module] = true
		}
	}
}

// findGenerated follows random values from start-up's calls of package crypto into the variables that keep them.
func (s *survey) findGenerated() {
	s.generated = map[*types.Var]ast.Node{}
	var pending []*types.Var
	mark := func(v *types.Var, draw ast.Node) {
		if v != nil && s.generated[v] == nil && !source.IsPlainInterface(v.Type()) {
			s.generated[v], pending = draw, append(pending, v)
		}
	}

	for _, node := range s.running {
		if call, ok := node.(*ast.CallExpr); ok && s.drawsRandom(call) && len(call.Args) > 0 && s.fillsArgument(call, len(call.Args)-1) {
			mark(s.ChangedVariable(call.Args[len(call.Args)-1]), call)
		}
	}

	// A helper that both start-up and requests call has the phase of the latter, so only the last step must be start-up's.
	takers := map[*types.Var][]*types.Var{}
	for _, v := range s.variablesWithSources() {
		for _, origin := range s.sources[v] {
			if v.Kind() != types.LocalVar && v.Kind() != types.ResultVar && s.phaseOfSource(origin) == serving {
				continue
			}
			s.inspectIngredients(origin, func(node ast.Node, from *types.Var) {
				if call, ok := node.(*ast.CallExpr); ok && s.drawsRandom(call) {
					mark(v, call)
				} else if from != nil {
					takers[from] = append(takers[from], v)
				}
			})
		}
	}

	// The further results of a call belong to its first one, as a certificate does to its key.
	for _, node := range s.running {
		if assignment, ok := node.(*ast.AssignStmt); ok && len(assignment.Rhs) == 1 && s.Variable(assignment.Lhs[0]) != nil {
			for _, target := range assignment.Lhs[1:] {
				takers[s.Variable(assignment.Lhs[0])] = append(takers[s.Variable(assignment.Lhs[0])], s.Variable(target))
			}
		}
	}

	for ; len(pending) > 0; pending = pending[1:] {
		for _, v := range takers[pending[0]] {
			mark(v, s.generated[pending[0]])
		}
	}
}

func (o *origins) variablesWithSources() (variables []*types.Var) {
	for v := range o.sources {
		variables = append(variables, v)
	}
	slices.SortFunc(variables, func(a, b *types.Var) int { return int(a.Pos() - b.Pos()) })
	return variables
}

// rangedOver returns the collection if a source stands for the elements of a range, and otherwise the source.
func rangedOver(origin ast.Expr) ast.Expr {
	if element, ok := origin.(*ast.IndexExpr); ok && element.Index == nil {
		return element.X
	}
	return origin
}

func (o *origins) phaseOfSource(origin ast.Expr) phase { return o.phaseOf(rangedOver(origin)) }

// inspectIngredients visits the calls and variables from which a value is computed. A struct's fields are values of
// their own, and a function's arguments reach its result through its body.
func (o *origins) inspectIngredients(origin ast.Expr, visit func(node ast.Node, from *types.Var)) {
	ast.Inspect(rangedOver(origin), func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncLit:
			return false
		case *ast.CompositeLit:
			return !o.isStructOfProgram(o.TypeOf(node))
		case *ast.CallExpr:
			visit(node, nil)
			for _, callee := range o.Callees[node] {
				visit(nil, firstResult(callee.Signature))
			}
			if method, ok := ast.Unparen(node.Fun).(*ast.SelectorExpr); ok && len(o.Callees[node]) > 0 && !isReference(o.TypeOf(method.X)) && method.Sel.Name == "String" {
				o.inspectIngredients(method.X, visit)
			}
			return len(o.Callees[node]) == 0
		}

		v := o.Variable(node)
		if v != nil && !(v.IsField() && o.IsStandard(v)) {
			visit(node, v)
			return false
		}
		return true
	})
}

// drawsRandom reports whether a call yields a random value. A library's function counts if it draws one and takes
// nothing that could be a setting, as uuid.NewString does and a salted hash of a password does not.
func (s *survey) drawsRandom(call *ast.CallExpr) bool {
	if s.toRandom == nil {
		s.toRandom = s.trailTo(s.runningNodes(s.readsRandomSource), false)
	}
	if draw := s.toRandom[call]; draw == nil || draw == call {
		return draw != nil
	}

	result := s.TypeOf(call)
	if tuple, ok := result.(*types.Tuple); ok && tuple.Len() > 0 {
		result = tuple.At(0).Type()
	}
	isVariable := func(arg ast.Expr) bool { return s.Info.Types[arg].Value == nil }
	return !s.isOwnCode(s.toRandom[call]) && source.Is[*types.Basic](elementType(result).Underlying()) && !slices.ContainsFunc(call.Args, isVariable)
}

func (o *origins) readsRandomSource(node ast.Node) bool {
	name := o.CalleeName(node)
	if name == "io.ReadFull" {
		isSource := func(n ast.Node) bool { return source.FullName(o.Object(n)) == "crypto/rand.Reader" }
		return o.findInSources(node.(*ast.CallExpr).Args[:1], isSource) != nil
	}
	return strings.HasPrefix(name, "crypto/rand.") || strings.HasPrefix(name, "crypto/") && strings.Contains(name, ".GenerateKey")
}

// An assetSearch walks from one holder through the structs that it leads to.
type assetSearch struct {
	*survey
	visited     map[*types.Var]bool
	assets      []asset
	collections [][]*types.Var // the paths to the collections that only start-up fills
}

func (s *survey) assetsOf(v *types.Var) []asset {
	search := &assetSearch{survey: s, visited: map[*types.Var]bool{}}
	search.visit([]*types.Var{v})

	// These come last, since their elements often point back to structs that are reached more directly.
	for _, path := range search.collections {
		if v := path[len(path)-1]; slices.ContainsFunc(s.structsIn(v, elementType(v.Type())), s.hasResource) {
			continue
		}
		inner := &assetSearch{survey: s, visited: search.visited}
		inner.visitStructs(path, elementType(path[len(path)-1].Type()))
		if i := slices.IndexFunc(inner.assets, func(a asset) bool { return a.role == holdsState || a.role == holdsKey }); i >= 0 {
			search.add(path, inner.assets[i].role, inner.assets[i].at)
			search.assets[len(search.assets)-1].seen = inner.assets[i].seen
		}
	}

	search.findBookkeeping()
	if !s.PackageOf(v).IsOwn() && v.Kind() == types.PackageVar && !s.leadsToSeen[v] && !s.looksLikeStore(search.assets) {
		return nil
	}
	return search.assets
}

// looksLikeStore tells a library's default store from its registries, counters and caches: only a store also removes
// what requests have put in. A lock or a sync.Once may belong to a store beside it.
func (s *survey) looksLikeStore(assets []asset) bool {
	return !slices.ContainsFunc(assets, func(a asset) bool { return a.role != guardsState }) || slices.ContainsFunc(assets, func(a asset) bool {
		return a.role == holdsState && s.removalFrom(a.variable) != nil
	})
}

// removalFrom returns a write by which serving code takes something out of v, or nil.
func (s *survey) removalFrom(v *types.Var) ast.Node {
	for _, m := range s.mutationsOf(v) {
		if m.isSure && m.stage == whileServing && s.isRemoval(m.node) {
			return m.node
		}
	}
	return nil
}

func elementType(t types.Type) types.Type {
	for range maxDistance {
		if collection, ok := source.Pointee(t).Underlying().(interface{ Elem() types.Type }); ok {
			t = collection.Elem()
		}
	}
	return t
}

func isCollection(t types.Type) bool {
	switch source.Pointee(t).Underlying().(type) {
	case *types.Map, *types.Slice, *types.Array:
		return true
	}
	return false
}

func (s *assetSearch) add(path []*types.Var, r role, at ast.Node) {
	s.assets = append(s.assets, asset{variable: path[len(path)-1], role: r, at: at, path: slices.Clone(path)})
}

func (s *assetSearch) visit(path []*types.Var) {
	v := path[len(path)-1]
	if s.visited[v] || v.Name() == "_" || s.isUnusedOption(path) || s.isLibraryCache(v) && !s.leadsToSeen[v] {
		return
	}
	s.visited[v] = true

	switch t := v.Type(); {
	case slices.Contains([]string{"sync.Mutex", "sync.RWMutex", "sync.Once"}, typeName(t)):
		s.add(path, guardsState, s.names[v])
	case source.Is[*types.Chan](t.Underlying()):
		if send := s.workSentOn(v); send != nil {
			s.add(path, holdsWork, send)
		}
	case slices.Contains(s.sharedSets, v):
		s.add(path, holdsState, s.connectionsIn(v).at)
	case s.connectionsIn(v) != nil:
		s.add(path, holdsConnections, s.connectionsIn(v).at)
	case s.seen[v] != nil && s.changeOf(path) == nil:
		s.assets = append(s.assets, asset{v, holdsState, s.likelyChangeOf(v), slices.Clone(path), s.seen[v]})
	case s.madeOnceBy(v) != nil && s.changeOf(path) == nil:
		s.visitStructs(path, elementType(s.madeOnceBy(v)))
	case s.madeOnceBy(v) == nil && s.isMachinery(t) && !(len(path) == 1 && types.IsInterface(t)) && !s.leadsToSeen[v] && !s.isChangedValue(path):
	case s.flagChange(v) != nil:
		s.add(path, tracksProcess, s.flagChange(v))
	case s.resizeOfPool(v) != nil:
		s.add(path, tracksProcess, s.resizeOfPool(v))
	case s.changeOf(path) != nil:
		s.add(path, holdsState, s.changeOf(path))
	case s.isKey(v):
		s.add(path, holdsKey, s.generated[v])
	case isCollection(t) || holdsAnyType(t):
		s.collections = append(s.collections, slices.Clone(path))
	default:
		known := len(s.assets) + len(s.collections)
		s.visitStructs(path, t)

		// A container of another module may leave the locking to its user.
		isContainer := known == len(s.assets)+len(s.collections) && s.PackageOf(v).IsOwn() && !s.isOwnType(t)
		if call := s.insertionInto(v, func(ast.Expr) bool { return true }); isContainer && call != nil && !types.IsInterface(t) {
			s.add(path, holdsState, call)
		}
	}
}

// visitStructs visits the fields of t, or of what the last variable of a path may hold if t is an interface.
func (s *assetSearch) visitStructs(path []*types.Var, t types.Type) {
	for _, fields := range s.structsIn(path[len(path)-1], t) {
		for field := range fields.Fields() {
			if field.Origin().Type() != field.Type() && s.isStructOfProgram(field.Type()) && source.Is[*types.TypeParam](source.Pointee(field.Origin().Type())) {
				s.visitStructs(append(path, field.Origin()), field.Type())
			}
			s.visit(append(path, field.Origin()))
		}
	}
}

// structsIn returns the structs that a part of v with type t may be or point to, but for those of foreign packages.
func (s *survey) structsIn(v *types.Var, t types.Type) (structs []*types.Struct) {
	if named, ok := source.Pointee(t).(*types.Named); ok && source.FullName(named.Obj()) == "sync/atomic.Pointer" {
		t = named.TypeArgs().At(0)
	}

	for _, t := range s.typesHeldBy(v, t) {
		if named, ok := t.(*types.Named); s.isStructOfProgram(t) && (!ok || !s.isForeign(named.Obj())) {
			structs = append(structs, source.Pointee(t).Underlying().(*types.Struct))
		}
	}
	return structs
}

// isMachinery reports whether t is a function, a type of the standard library that is more than a value, a type of a
// foreign package, or a collection of such.
func (s *survey) isMachinery(t types.Type) bool {
	t = source.Pointee(elementType(t))
	named, isNamed := t.(*types.Named)
	switch {
	case source.Is[*types.Signature](t.Underlying()), source.IsPlainInterface(t):
		return true
	case !isNamed || !source.Is[*types.Struct](t.Underlying()) && !types.IsInterface(t):
		return false
	case !s.IsStandard(named.Obj()):
		return s.isInstrumentOrClient(named.Obj())
	case types.IsInterface(t):
		return !source.HasPrefix(typeName(t), "crypto.") && resources.OfType(typeName(t)).Field != resources.Key
	}

	kind := resources.OfType(typeName(t)).Field
	if kind == 0 {
		kind = resources.OfPackage(named.Obj().Pkg().Path()).Field
	}
	return kind != resources.Value && kind != resources.Key
}

// isChangedValue reports whether serving code changes a variable of the user that another process could use, whatever its type.
func (s *survey) isChangedValue(path []*types.Var) bool {
	v := path[len(path)-1]
	return s.PackageOf(v).IsOwn() && !s.isOfOneProcess(v.Type()) && s.changeOf(path) != nil
}

// isOfOneProcess reports whether a value of type t means nothing to another process, or is a collection of such values.
func (s *survey) isOfOneProcess(t types.Type) bool {
	t = source.Pointee(elementType(t))
	named, isNamed := t.(*types.Named)
	switch name := typeName(t); {
	case source.Is[*types.Signature](t.Underlying()), source.HasPrefix(name, "context.", "expvar."):
		return true
	case !isNamed || named.Obj().Pkg() == nil:
		return false
	case !s.IsStandard(named.Obj()):
		return s.isForeign(named.Obj()) && s.isMachinery(t)
	case name == "sync.Map":
		return false
	default:
		row := resources.OfType(name)
		return row.Finding != "" || row.Service != "" || row.Field == resources.Handler || resources.OfPackage(named.Obj().Pkg().Path()).NoSettings
	}
}

// isLibraryCache reports whether a library keeps in v what it can compute again.
func (s *survey) isLibraryCache(v *types.Var) bool {
	if pkg := s.PackageOf(v); pkg == nil || pkg.IsOwn() {
		return false
	}
	if table, ok := v.Type().Underlying().(*types.Map); ok && typeName(table.Key()) == "reflect.Type" {
		return true
	}

	// A library that is a cache is the user's store.
	isInCache := strings.Contains(strings.ToLower(v.Pkg().Path()+strings.TrimSuffix(s.localName(v), v.Name())), "cache")
	return v.IsField() && (nameOfScratch.fits(v.Name()) || nameOfCache.fits(v.Name()) && !isInCache)
}

// changeOf returns a write by which serving code changes the last variable of a path or its elements, or nil.
//
// A library's write counts only under a lock, or in a goroutine that start-up has begun. Any other would be a race, so it
// is that of another value of the same type, which one request has made for itself.
func (s *survey) changeOf(path []*types.Var) ast.Node {
	v := path[len(path)-1]
	hasLock := func(holder *types.Var) bool {
		return slices.ContainsFunc(s.structsIn(holder, elementType(holder.Type())), func(fields *types.Struct) bool {
			return hasFieldOfType(fields, func(t types.Type) bool {
				return source.HasPrefix(typeName(t), "sync.Mutex", "sync.RWMutex", "sync.Locker")
			})
		})
	}

	var unseenWrite ast.Node
	for _, m := range s.mutationsOf(v) {
		if !m.isSure || m.stage != whileServing && m.stage != unseen || s.isForeign(s.Declaration(m.node)) {
			continue
		}
		held := s.plain.situations[m.node]
		isLocked := held.private+held.untraced > 0 && (isCollection(v.Type()) || slices.ContainsFunc(path, hasLock))
		isSynchronised := m.stage == whileServing && (isLocked || source.ChangesAtomically(s.CalleeName(m.node)) || s.isInOwnerLoop(m.node))
		switch {
		case !s.isOwnCode(m.node) && !isSynchronised, s.isLoopVariable(v, m.node), s.fillsOnDemand(v, m.node):
		case m.stage == whileServing:
			return m.node
		default:
			unseenWrite = m.node
		}
	}
	return unseenWrite
}

// fillsOnDemand reports whether a write computes a slice that is nil, from nothing that its caller gives it.
func (s *survey) fillsOnDemand(v *types.Var, write ast.Node) bool {
	assignment, ok := write.(*ast.AssignStmt)
	if !ok || !source.Is[*types.Slice](v.Type().Underlying()) || s.Variable(assignment.Lhs[0]) != v || s.FunctionAround(write).Signature.Params().Len() > 0 {
		return false
	}
	return !s.adds(write) && !s.isRemoval(write) && slices.ContainsFunc(source.Direct(s.EnclosingBody(write)), func(n ast.Node) bool {
		test, ok := n.(*ast.BinaryExpr)
		return ok && s.Variable(test.X) == v && s.Info.Types[test.Y].IsNil()
	})
}

func (s *server) isOwnType(t types.Type) bool {
	named, ok := source.Pointee(t).(*types.Named)
	return !ok || s.PackageOf(named.Obj()) != nil && s.PackageOf(named.Obj()).IsOwn()
}

func (s *survey) hasResource(fields *types.Struct) bool {
	return slices.ContainsFunc(slices.Collect(fields.Fields()), func(field *types.Var) bool {
		return source.ResourceOfType(typeName(field.Type())) == resources.Socket || slices.Contains([]string{"os.File", "net/http.Server"}, typeName(field.Type()))
	})
}

// isLoopVariable reports whether v is a flag, a time or the like that a goroutine keeps between the rounds of its loop. Such
// a variable often describes the goroutine's timers, and would mislead a successor. So it is reported rather than shared.
func (s *survey) isLoopVariable(v *types.Var, write ast.Node) bool {
	if v.Kind() != types.LocalVar || isCollection(v.Type()) || s.isCounter(v) {
		return false
	}
	return s.EnclosingBody(write) == s.EnclosingBody(s.names[v]) || s.phases[s.FunctionAround(s.names[v])] == background
}

// flagChange returns a write of v if v only tells how far its process has come, and otherwise nil.
func (s *survey) flagChange(v *types.Var) (write ast.Node) {
	isFlag := isLifecycleFlag(v)
	if !isFlag && !source.Is[*types.Basic](v.Type().Underlying()) && !source.HasPrefix(typeName(v.Type()), "sync/atomic.") {
		return nil
	}

	for _, m := range s.mutationsOf(v) {
		switch {
		case m.stage == whileServing && m.isSure:
			return nil // a handler that closes something, such as an auction, means it for all copies
		case m.stage == atEnd, isFlag && m.stage != never:
			write = m.node
		}
	}
	return write
}

// resizeOfPool returns a write of v if v counts the goroutines of a pool, and otherwise nil. One function then counts up
// beside each start, and also counts down. A successor that got the number would start no workers.
func (s *survey) resizeOfPool(v *types.Var) ast.Node {
	mutations := s.mutationsOf(v)
	isElsewhere := func(m mutation) bool {
		return !source.Is[*ast.IncDecStmt](m.node) || s.EnclosingBody(m.node) != s.EnclosingBody(mutations[0].node)
	}
	if !source.Is[*types.Basic](v.Type().Underlying()) || slices.ContainsFunc(mutations, isElsewhere) || s.removalFrom(v) == nil {
		return nil
	}

	isStart := func(n ast.Node) bool { return source.Is[*ast.GoStmt](n) || s.IsCall(n, source.GroupStarters...) }
	for _, m := range mutations {
		if s.adds(m.node) && source.Is[*ast.BlockStmt](s.Parents[m.node]) && s.Parents[m.node] != s.EnclosingBody(m.node) && s.descend(s.Parents[m.node], 1, isStart) != nil {
			return m.node
		}
	}
	return nil
}

// isKey reports whether start-up draws v at random for serving code to read. What names the process is no key.
func (s *survey) isKey(v *types.Var) bool {
	if s.generated[v] == nil || nameOfProcess.fits(v.Name()) || s.isStructOfProgram(v.Type()) {
		return false
	}
	if !s.PackageOf(v).IsOwn() && !nameOfKey.fits(v.Name()) {
		return false
	}
	return s.isUsedWhileServing(v)
}

// workSentOn returns a send by which requests leave plain work in a buffered channel for a lasting goroutine, or nil.
func (s *survey) workSentOn(v *types.Var) (send ast.Node) {
	element := v.Type().Underlying().(*types.Chan).Elem()
	isBuffered := slices.ContainsFunc(s.sources[v], func(e ast.Expr) bool {
		call, ok := e.(*ast.CallExpr)
		return ok && len(call.Args) == 2 && s.IsCall(call, "make")
	})
	if fields, ok := element.Underlying().(*types.Struct); !isBuffered || !s.PackageOf(v).IsOwn() || ok && fields.NumFields() == 0 {
		return nil
	}
	if s.belongsToOneCopy(element) || source.Is[*types.Chan](element.Underlying()) || types.IsInterface(element) {
		return nil
	}

	var turns []ast.Node
	for _, a := range s.plain.accesses {
		switch {
		case a.variable != v && s.Variable(a.target) != v:
		case a.operation == sends && s.stageOf(a.node) == whileServing && !s.awaitsReply(a.node):
			send = a.node
		case a.operation == receives && s.phases[s.FunctionAround(a.node)] != serving:
			turns = append(turns, s.turnOf(a.node))
		}
	}

	// What is only passed on to the clients of this process is of no use to a successor.
	passesOn := func(n ast.Node) bool {
		loop, ok := n.(*ast.RangeStmt)
		return ok && s.Variable(loop.X) != nil && s.connectionsIn(s.Variable(loop.X)) != nil
	}
	if len(turns) == 0 || slices.ContainsFunc(s.nodesRunBy(turns...), passesOn) {
		return nil
	}
	return send
}

// awaitsReply reports whether a receive follows a send in its function.
func (s *server) awaitsReply(send ast.Node) bool {
	return slices.ContainsFunc(s.Following(send), func(stmt ast.Stmt) bool { return slices.ContainsFunc(source.Direct(stmt), isReceive) })
}

// turnOf returns the code that handles the value of a receive: its case of a select, or else its loop or its function.
func (s *server) turnOf(receive ast.Node) ast.Node {
	if source.Is[*ast.RangeStmt](receive) {
		return receive
	}
	if clause := s.clauseOf(receive); clause != nil {
		return clause
	}
	if loop := s.EnclosingLoop(receive); loop != nil {
		return loop
	}
	return s.EnclosingBody(receive)
}

// findBookkeeping finds the flags and numbers that only describe a set of connections beside them. A successor that
// got them without the set would count clients that are gone, or take the set for made.
func (s *assetSearch) findBookkeeping() {
	keepers := map[ast.Node]bool{} // the functions that change a set of connections
	for _, a := range s.assets {
		if a.role == holdsConnections {
			keepers[s.EnclosingBody(a.at)] = true
			for _, m := range s.mutationsOf(a.variable) {
				keepers[s.EnclosingBody(m.node)] = true
			}
		}
	}

	for i, a := range s.assets {
		basic, isBasic := a.variable.Type().Underlying().(*types.Basic)
		if a.role != holdsState || !isBasic && !source.HasPrefix(typeName(a.variable.Type()), "sync/atomic.") {
			continue
		}
		isElsewhere := func(m mutation) bool {
			return (m.stage == whileServing || m.stage == unseen) && !keepers[s.EnclosingBody(m.node)]
		}
		goesBothWays := isBasic && basic.Kind() == types.Bool || s.removalFrom(a.variable) != nil
		if (goesBothWays || !s.PackageOf(a.variable).IsOwn()) && !slices.ContainsFunc(s.mutationsOf(a.variable), isElsewhere) && len(keepers) > 0 {
			s.assets[i].role = tracksProcess
		}
	}
}

// guardsOf returns the locks under which the state among some assets changes, and each sync.Once that makes it.
func (s *survey) guardsOf(assets []asset) (guards []*types.Var) {
	for _, a := range assets {
		if a.role != holdsState && a.role != holdsKey {
			continue
		}
		for _, m := range append(slices.Clip(s.mutationsOf(a.variable)), mutation{node: a.at}) {
			held := s.plain.situations[m.node]
			guards = append(guards, held.privateLocks[:held.private]...)
			for _, node := range source.Direct(s.EnclosingBody(m.node)) {
				if call, ok := node.(*ast.CallExpr); ok && s.IsCall(call, "sync.(*Mutex).Lock", "sync.(*RWMutex).Lock") {
					guards = append(guards, s.ReceiverOf(call))
				}
			}
		}

		for _, v := range a.path {
			for _, write := range s.Writes[v] {
				if f := s.FunctionAround(write); f != nil && len(s.runners[f]) > 0 && s.IsCall(s.runners[f][0], onceDo) {
					guards = append(guards, s.ReceiverOf(s.runners[f][0]))
				}
			}
		}
	}
	return guards
}

// isAddressed reports whether the program works on v itself, rather than on a copy of it.
func (s *survey) isAddressed(v *types.Var) bool {
	return slices.ContainsFunc(s.mentions[v], func(e ast.Expr) bool {
		address, ok := s.Parents[e].(*ast.UnaryExpr)
		selector, isSelected := s.Parents[e].(*ast.SelectorExpr)
		isUsed := s.stageOf(e) != atStart && (isSelected || !s.isStructOfProgram(v.Type()))
		return ok && address.Op == token.AND || isSelected && s.Variable(selector) == nil || isUsed
	})
}

// isUsedWhileServing reports whether serving code mentions v.
func (s *survey) isUsedWhileServing(v *types.Var) bool {
	return slices.ContainsFunc(s.mentions[v], func(e ast.Expr) bool { return s.stageOf(e) == whileServing || s.stageOf(e) == unseen })
}
