package servers

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/woven/resources"
)

// A tie is what binds a value to the process that has made it.
type tie int8

const (
	toChannel  tie = iota + 1 // a goroutine waits for messages on it; any copy can send them while that copy lives
	toFunction                // a callback, which has captured its client
	toSocket
)

func (t tie) String() string { return [...]string{"", "channels", "callbacks", "connections"}[t] }

// A binding says that the entries of a collection are tied to their process.
type binding struct {
	tie tie
	at  ast.Node // a write that adds or removes an entry

	// lingers is set if entries are meant to outlast their connections, or have data that does.
	lingers bool

	isNested bool // the entries are rooms, whose own sets have the tie
}

// connectionsIn returns the binding of v if v is a mere set of connections or subscribers, and otherwise nil.
func (s *survey) connectionsIn(v *types.Var) *binding {
	if b := s.bindingOf(v); b != nil && !b.lingers {
		return b
	}
	return nil
}

// bindingOf returns nil unless serving code puts values into v that are tied to their process.
func (s *survey) bindingOf(v *types.Var) *binding {
	if b, ok := s.connecting[v]; ok {
		return b
	}
	s.connecting[v] = nil // ends a cycle

	b := s.bindingOfCollection(v)
	if b == nil {
		b = s.bindingOfContainer(v)
	}
	s.connecting[v] = b
	return b
}

func (s *survey) bindingOfCollection(v *types.Var) *binding {
	if !isCollection(v.Type()) {
		return nil
	}
	mutations := s.mutationsOf(v)
	i := slices.IndexFunc(mutations, func(m mutation) bool { return m.isSure && m.stage == whileServing })
	if i < 0 {
		return nil
	}

	b := &binding{at: mutations[i].node}
	var entries []types.Type
	for t, depth := v.Type(), 0; isCollection(t) && depth < maxDistance; depth++ {
		if table, ok := source.Pointee(t).Underlying().(*types.Map); ok {
			entries = append(entries, table.Key())
		}
		t = source.Pointee(t).Underlying().(interface{ Elem() types.Type }).Elem()
		entries = append(entries, t)
	}

	for _, entry := range entries {
		found := s.tieOf(entry, map[types.Type]bool{})
		switch removal := s.removalFrom(v); {
		case source.Is[*types.Signature](entry.Underlying()):
			b.tie = max(b.tie, toFunction)
		case source.Is[*types.Chan](entry.Underlying()):
			b.tie = max(b.tie, toChannel)
		case found != 0:
			b.tie = max(b.tie, found)
			b.lingers = b.lingers || s.isStructOfProgram(entry) && (removal == nil && found == toSocket || s.isSwept(v))
		default:
			s.addRooms(b, entry)
		}
	}
	if b.tie == 0 {
		return nil
	}
	return b
}

// addRooms adds to a binding the sets of connections within its entries.
func (s *survey) addRooms(b *binding, entry types.Type) {
	if !s.isStructOfProgram(entry) {
		return
	}
	var found tie
	hasData := false
	for field := range source.Pointee(entry).Underlying().(*types.Struct).Fields() {
		if inner := s.bindingOf(field.Origin()); inner != nil {
			found, hasData = max(found, inner.tie), hasData || inner.lingers
		} else if t := field.Type(); !source.HasPrefix(typeName(t), "sync.Mutex", "sync.RWMutex") && !s.isMachinery(t) && !source.Is[*types.Chan](t.Underlying()) {
			hasData = hasData || !nameOfLabel.fits(field.Name())
		}
	}
	if found != 0 {
		b.tie, b.lingers, b.isNested = max(b.tie, found), b.lingers || hasData, true
	}
}

// bindingOfContainer judges a container of any values by what is put into it.
func (s *survey) bindingOfContainer(v *types.Var) *binding {
	var found tie
	call := s.insertionInto(v, func(value ast.Expr) bool {
		if found = s.tieOf(s.TypeOf(value), map[types.Type]bool{}); source.Is[*types.Chan](s.TypeOf(value).Underlying()) {
			found = toChannel
		}
		return found != 0
	})
	if call == nil {
		return nil
	}
	return &binding{tie: found, at: call}
}

// insertionInto returns a call by which serving code puts a wanted value into v, if v is a container of any values.
func (s *survey) insertionInto(v *types.Var, wanted func(value ast.Expr) bool) ast.Node {
	for _, e := range s.mentions[v] {
		selector, isSelected := s.Parents[e].(*ast.SelectorExpr)
		call, isCalled := s.Parents[selector].(*ast.CallExpr)
		if !isSelected || !isCalled || s.ReceiverOf(call) != v || s.stageOf(call) != whileServing {
			continue
		}
		method, ok := s.Object(selector).(*types.Func)
		if !ok || s.isForeign(method) || !nameOfInsertion.fits(method.Name()) {
			continue
		}

		params := method.Signature().Params()
		for i, arg := range call.Args[:min(len(call.Args), params.Len())] {
			if t := params.At(i).Type(); types.IsInterface(t) && !s.isMachinery(t) && slices.ContainsFunc(s.valuesIn(arg), wanted) {
				return call
			}
		}
	}
	return nil
}

// valuesIn returns an argument, and the values that a call within it wraps.
func (s *server) valuesIn(arg ast.Expr) []ast.Expr {
	values := []ast.Expr{arg}
	if call, ok := arg.(*ast.CallExpr); ok {
		values = append(values, call.Args...)
	}
	return values
}

// tieOf returns what ties a value of type t to its process, or 0. It does not look into collections, nor into the
// lasting structs to which the value points back.
func (s *survey) tieOf(t types.Type, visited map[types.Type]bool) (found tie) {
	if s.isSocket(t) {
		return toSocket
	}
	if t = source.Pointee(t); visited[t] || !s.isStructOfProgram(t) {
		return 0
	}
	visited[t] = true

	for field := range t.Underlying().(*types.Struct).Fields() {
		switch v := field.Origin(); {
		case s.lasts(v) || s.isInstrumentOrClient(v):
			return 0
		case s.isSocket(field.Type()) && s.isReplaced(v): // the value is there before its connection, or after it
		case source.Is[*types.Chan](field.Type().Underlying()):
			if s.carriesMessages(v) {
				found = max(found, toChannel)
			}
		case types.IsInterface(field.Type()) && !s.isSocket(field.Type()):
			for _, named := range s.dynamicTypes(v) {
				if field.Type().Underlying().(*types.Interface).NumMethods() > 0 {
					found = max(found, s.tieOf(named, visited))
				}
			}
		default:
			found = max(found, s.tieOf(field.Type(), visited))
		}
	}
	return found
}

func (s *survey) isSocket(t types.Type) bool {
	named, ok := source.Pointee(t).(*types.Named)
	if !ok {
		return false
	}
	if s.IsStandard(named.Obj()) {
		return source.ResourceOfType(typeName(t)) == resources.Socket && !strings.HasSuffix(named.Obj().Name(), "Listener") || typeName(t) == "net/http.Flusher"
	}
	if s.isInstrumentOrClient(named.Obj()) {
		return false
	}
	pkg := s.PackageOf(named.Obj())
	return s.isStream(t) || nameOfConnection.fits(named.Obj().Name()) && (types.IsInterface(named) || !pkg.IsOwn() && named.Obj().Name() == "Conn")
}

// isReplaced reports whether serving code assigns to a field of a value that exists already.
func (s *survey) isReplaced(field *types.Var) bool {
	return slices.ContainsFunc(s.Writes[field], func(write ast.Node) bool {
		isOfOlderValue := func(target ast.Expr) bool { return s.Variable(target) == field && !s.isFresh(source.Operand(target)) }
		return s.stageOf(write) == whileServing && slices.ContainsFunc(s.Targets(write), isOfOlderValue)
	})
}

// carriesMessages reports whether values are sent on a channel and received in a loop, so that a sender needs the receiver alive.
func (s *survey) carriesMessages(channel *types.Var) bool {
	var isSentOn, isReceived bool
	for _, e := range s.mentions[channel] {
		if s.stageOf(e) == never {
			continue
		}
		send, ok := s.Parents[e].(*ast.SendStmt)
		isSentOn = isSentOn || ok && send.Chan == e
		isReceived = isReceived || s.channelOf(s.Parents[e]) == e || source.Is[*ast.ReturnStmt](s.Parents[e])
	}

	// A channel of empty values is a lock or a signal, and one that takes a single value is a result.
	element, ok := channel.Type().Underlying().(*types.Chan).Elem().Underlying().(*types.Struct)
	isResult := slices.ContainsFunc(s.sources[channel], func(e ast.Expr) bool {
		call, ok := e.(*ast.CallExpr)
		return ok && len(call.Args) == 2 && s.Info.Types[call.Args[1]].Value != nil && s.Info.Types[call.Args[1]].Value.String() == "1" &&
			nameOfResult.fits(channel.Name())
	})
	return isSentOn && isReceived && !isResult && (!ok || element.NumFields() > 0)
}

// isSwept reports whether the clock removes entries of v, which shows that they outlast their connections.
func (s *survey) isSwept(v *types.Var) bool {
	var removals []ast.Node
	for _, m := range s.mutationsOf(v) {
		if m.isSure && m.stage == whileServing && s.isRemoval(m.node) {
			removals = append(removals, m.node)
		}
	}

	toRemoval := s.trailTo(removals, false)
	return slices.ContainsFunc(s.clockTurns(), func(turn ast.Node) bool { return toRemoval.endFrom(turn) != nil })
}

// clockTurns returns the code that goroutines of start-up run each time that a clock ticks.
func (s *survey) clockTurns() []ast.Node {
	if s.turns != nil {
		return s.turns
	}

	s.turns = []ast.Node{}
	for _, node := range s.running {
		loop, isLoop := node.(*ast.ForStmt)
		switch {
		case !isLoop && !s.receivesTime(node) || s.phases[s.FunctionAround(node)] == serving:
		case isLoop && s.isPeriodic(loop) && !slices.ContainsFunc(source.Direct(loop), s.receivesTime):
			s.turns = append(s.turns, loop)
		case !isLoop && s.phaseOf(node) == serving, source.Is[*ast.RangeStmt](node):
			s.turns = append(s.turns, s.turnOf(node))
		}
	}
	return s.turns
}

// receivesTime reports whether node receives from a ticker or a timer.
func (s *server) receivesTime(node ast.Node) bool {
	from := s.channelOf(node)
	if from == nil {
		return false
	}
	channel, ok := s.TypeOf(from).Underlying().(*types.Chan)
	return ok && typeName(channel.Elem()) == "time.Time"
}

// lookupIn returns a place at which serving code looks into a set to reach its entries, or nil. A set that is only
// kept for the shutdown has none.
func (s *survey) lookupIn(v *types.Var) ast.Node {
	for _, e := range s.mentions[v] {
		if s.stageOf(e) != whileServing && s.stageOf(e) != unseen {
			continue
		}
		switch parent := s.Parents[e].(type) {
		case *ast.RangeStmt:
			return e
		case *ast.IndexExpr:
			if !slices.Contains(s.Targets(s.Parents[parent]), ast.Expr(parent)) {
				return e
			}
		case *ast.SelectorExpr:
			// A method such as LoadOrStore both looks and changes.
			if name := parent.Sel.Name; nameOfLookup.fits(name) || !nameOfInsertion.fits(name) && !nameOfRemoval.fits(name) {
				return e
			}
		case *ast.CallExpr:
			if !s.IsCall(parent, "delete", "clear", "append") {
				return e
			}
		case *ast.ReturnStmt:
			return e
		}
	}
	return nil
}
