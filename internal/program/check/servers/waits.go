package servers

// This file tells the ways in which a goroutine waits: for a client, for the clock, or for anything at all.

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/check/source"
)

// A chain leads from some code to a node that the same goroutine executes: it has the calls in between, and then the node.
type chain []ast.Node

func (c chain) end() ast.Node { return c[len(c)-1] }

// maxChain bounds the calls of a chain. What lies deeper is a detail of the code, and does not show what the code is for.
const maxChain = 3

// descend returns the shortest chain from some code to a wanted node, with at most depth calls, or nil.
func (s *server) descend(code ast.Node, depth int, wanted func(ast.Node) bool) chain {
	type step struct {
		code  ast.Node
		calls chain
	}

	visited := map[*source.Function]bool{}
	for pending := []step{{code, nil}}; len(pending) > 0; pending = pending[1:] {
		at := pending[0]
		for _, line := range s.outlineOf(at.code) {
			if wanted(line.node) {
				return append(slices.Clip(at.calls), line.node)
			}
			for _, f := range line.callees {
				if len(at.calls) < depth && !visited[f] {
					visited[f], pending = true, append(pending, step{f.Body, append(slices.Clip(at.calls), line.node)})
				}
			}
		}
	}
	return nil
}

// An outlined node has the functions that its goroutine runs there and then, apart from loggers and metrics.
type outlined struct {
	node    ast.Node
	callees []*source.Function
}

// outlineOf returns the nodes of some code. It keeps its results, since most chains lead through the same functions.
func (s *server) outlineOf(code ast.Node) []outlined {
	outline, ok := s.outlines[code]
	if ok {
		return outline
	}

	for _, node := range source.Direct(code) {
		line := outlined{node: node}
		if call, ok := node.(*ast.CallExpr); ok && !s.startsGoroutine(call) && (node == code || !source.Is[*ast.DeferStmt](s.Parents[call])) {
			line.callees = slices.DeleteFunc(slices.Clone(s.runBy(call)), func(f *source.Function) bool { return s.isInstrument(s.Declaration(f.Body)) })
		}
		outline = append(outline, line)
	}
	s.outlines[code] = outline
	return outline
}

// nodesNear returns the nodes of some code, and those of the functions that it reaches by at most depth calls.
func (s *server) nodesNear(code ast.Node, depth int) (nodes []ast.Node) {
	s.descend(code, depth, func(node ast.Node) bool {
		nodes = append(nodes, node)
		return false
	})
	return nodes
}

// readsStream reports whether node is a call of the standard library or a framework that may read from a connection.
func (s *survey) readsStream(node ast.Node) bool {
	if s.callsStream(node, streamReads) {
		return true
	}
	if !source.HasPrefix(s.CalleeName(node), "bufio.(*Reader).Read", "bufio.(*Reader).Peek", "bufio.(*Scanner).Scan", "net.Conn.Read", "net.(*conn).Read",
		"crypto/tls.(*Conn).Read", "io.Reader.Read", "io.ByteReader.", "io.ReadFull", "io.ReadAtLeast", "io.Copy", "fmt.Fscan", "net/textproto.(*Reader).Read",
		"encoding/json.(*Decoder).Decode", "encoding/gob.(*Decoder).Decode", "encoding/xml.(*Decoder).", "encoding/binary.Read") {
		return false
	}
	if s.isInstrumentOrClient(s.Declaration(node)) || s.readsRandomSource(node) {
		return false
	}

	// The receiver's selector hides its operand from findInSources, so the reader is named here.
	call := node.(*ast.CallExpr)
	readers := call.Args
	if method, ok := s.Object(call.Fun).(*types.Func); ok && method.Signature().Recv() != nil && source.Operand(call.Fun) != nil {
		readers = []ast.Expr{source.Operand(call.Fun)}
	}
	isLocal := func(n ast.Node) bool {
		return source.HasPrefix(s.CalleeName(n), "os.Open", "strings.NewReader", "bytes.New")
	}
	isParameter := func(e ast.Expr) bool { return s.RootVariable(e) != nil && s.RootVariable(e).Kind() != types.LocalVar }
	isConnection := func(n ast.Node) bool { return source.Is[*ast.Ident](n) && s.isSocket(s.TypeOf(n.(ast.Expr))) }
	return slices.ContainsFunc(readers, isParameter) || s.findInSources(readers, isConnection) != nil || s.findInSources(readers, isLocal) == nil
}

// writesSocket reports whether node is a call of the standard library or a framework that may write to a connection at once.
func (s *survey) writesSocket(node ast.Node) bool {
	name := s.CalleeName(node)
	if name == "" || s.isInstrument(s.Declaration(node)) {
		return false
	}
	if source.HasPrefix(name, "fmt.Fprint", "io.WriteString", "encoding/binary.Write", "encoding/json.NewEncoder", "encoding/gob.NewEncoder", "bytes.(*Buffer).WriteTo") {
		args := node.(*ast.CallExpr).Args
		return len(args) > 0 && source.HasPrefix(typeName(s.TypeOf(args[0])), "net.", "crypto/tls.Conn")
	}
	if name == "io.Writer.Write" {
		return s.isSocket(s.TypeOf(source.Operand(node.(*ast.CallExpr).Fun)))
	}
	return s.callsStream(node, streamWrites) || source.HasPrefix(name, "net.Conn.Write", "net.(*conn).Write", "net.(*Buffers).WriteTo", "crypto/tls.(*Conn).Write", "bufio.(*Writer).Flush",
		"net/http.Flusher.", "net/http.(*ResponseController).Flush", "net/http.Hijacker.", "net/http.(*ResponseController).Hijack")
}

// blocks reports whether node may make its goroutine wait for more than a lock. A short answer stays in its buffer,
// and a send on a channel with a buffer seldom waits.
func (s *survey) blocks(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.SendStmt:
		return s.waitsAtChannel(node) && s.lacksBuffer(s.Variable(node.Chan))
	case *ast.CallExpr:
		return s.writesSocket(node) || s.readsStream(node) || s.waitsForGroup(node) || source.HasPrefix(s.CalleeName(node), "time.Sleep", "sync.(*Cond).Wait", "io.ReadAll",
			"net.Dial", "net/http.Get", "net/http.Post", "net/http.(*Client).", "net/http.Handler.ServeHTTP", "net/http/httputil.(*ReverseProxy).", "net/smtp.",
			"net/rpc.(*Client).Call", "os/exec.(*Cmd).Run", "os/exec.(*Cmd).Wait", "os/exec.(*Cmd).Output", "os/exec.(*Cmd).Combined",
			"database/sql.(*DB).Exec", "database/sql.(*DB).Query", "database/sql.(*DB).Begin", "database/sql.(*Tx).") && !s.isInstrument(s.Declaration(node))
	}
	return s.channelOf(node) != nil && s.waitsAtChannel(node) && !s.isInstrument(s.Declaration(node))
}

func (s *server) waitsForGroup(node ast.Node) bool {
	return s.IsCall(node, "sync.(*WaitGroup).Wait", "golang.org/x/sync/errgroup.(*Group).Wait")
}

// waitsAtChannel reports whether a send or a receive is not the case of a select with a default.
func (s *server) waitsAtChannel(operation ast.Node) bool {
	return !slices.ContainsFunc(s.alternativesTo(operation), func(stmt ast.Stmt) bool { return stmt.(*ast.CommClause).Comm == nil })
}

// alternativesTo returns all cases of the select that has an operation as a case, or nil.
func (s *server) alternativesTo(operation ast.Node) []ast.Stmt {
	if clause := s.clauseOf(operation); clause != nil {
		return s.Parents[clause].(*ast.BlockStmt).List
	}
	return nil
}

// contextOf returns the context whose end a receive waits for, or nil.
func (s *server) contextOf(receive ast.Node) ast.Expr {
	from := s.channelOf(receive)
	if from == nil || !s.waitsAtChannel(receive) {
		return nil
	}
	if values := s.Values[s.Variable(from)]; len(values) == 1 {
		from = values[0]
	}
	if call, ok := ast.Unparen(from).(*ast.CallExpr); ok && len(call.Args) == 0 && s.Object(call.Fun) != nil {
		if s.Object(call.Fun).Name() == "CloseNotify" || s.Object(call.Fun).Name() == "Done" && source.MethodOf(s.TypeOf(source.Operand(call.Fun)), nil, "Deadline") != nil {
			return source.Operand(call.Fun)
		}
	}
	return nil
}

// waitsForClock reports whether node sleeps, or waits for a timer or for the deadline of a context.
func (o *origins) waitsForClock(node ast.Node) bool {
	if context := o.contextOf(node); context != nil {
		hasDeadline := func(e ast.Expr) bool {
			return source.HasPrefix(o.CalleeName(e), "context.WithTimeout", "context.WithDeadline")
		}
		makers := o.makersOf(context)
		return len(makers) > 0 && !slices.ContainsFunc(makers, func(e ast.Expr) bool { return !hasDeadline(e) })
	}
	return o.IsCall(node, "time.Sleep") || o.receivesTime(node) && o.waitsAtChannel(node)
}

// makersOf returns the expressions that may have made the value of e. It follows variables, fields and results.
func (o *origins) makersOf(e ast.Expr) (makers []ast.Expr) {
	o.followValue(e, func(*types.Var) {}, func(maker ast.Expr) { makers = append(makers, maker) })
	return makers
}

// holdersOf returns the variables, fields and results through which the value of e may have come.
func (o *origins) holdersOf(e ast.Expr) (holders []*types.Var) {
	o.followValue(e, func(v *types.Var) { holders = append(holders, v) }, func(ast.Expr) {})
	return holders
}

func (o *origins) followValue(e ast.Expr, visitHolder func(*types.Var), visitMaker func(ast.Expr)) {
	pending, visited := []ast.Expr{e}, map[*types.Var]bool{nil: true}
	follow := func(v *types.Var) {
		if !visited[v] {
			visited[v], pending = true, append(pending, o.sources[v]...)
			visitHolder(v)
		}
	}

	for ; len(pending) > 0; pending = pending[1:] {
		value := ast.Unparen(rangedOver(pending[0]))
		call, _ := value.(*ast.CallExpr)
		switch v := o.Variable(value); {
		case v != nil && !(v.IsField() && o.IsStandard(v)):
			follow(v)
		case source.Operand(value) != nil: // an element, an address, or the field C of a timer
			pending = append(pending, source.Operand(value))
		case len(o.Callees[call]) > 0:
			for _, f := range o.Callees[call] {
				follow(firstResult(f.Signature))
			}
		default:
			visitMaker(value)
		}
	}
}

// isEndless reports whether node is a loop that neither counts nor walks through a collection.
func (s *server) isEndless(node ast.Node) bool {
	loop, ok := node.(*ast.ForStmt)
	if !ok {
		return source.Is[*ast.RangeStmt](node) && s.channelOf(node) != nil
	}
	step, isAssigned := loop.Post.(*ast.AssignStmt)
	return !source.Is[*ast.IncDecStmt](loop.Post) && (!isAssigned || step.Tok == token.ASSIGN) || loop.Cond == nil
}

// waitsOf returns the sleeps and receives at which a loop waits. Those of an endless loop may lie in a function that it calls.
func (s *server) waitsOf(loop ast.Node) []ast.Node {
	if loopBody(loop) == nil {
		return nil
	}
	isOther := func(n ast.Node) bool {
		return !s.IsCall(n, "time.Sleep") && (s.channelOf(n) == nil || !s.waitsAtChannel(n))
	}
	if waits := slices.DeleteFunc(source.Direct(loop), isOther); len(waits) > 0 || !s.isEndless(loop) {
		return waits
	}
	return slices.DeleteFunc(s.nodesNear(loop, 1), isOther)
}

// readsInLoop reports whether node is an endless loop that waits for what a connection brings, and for no channel.
func (f *debtFinder) readsInLoop(node ast.Node) bool {
	if !f.isEndless(node) || f.toRead.endFrom(node) == nil {
		return false
	}

	// A loop that compares lengths works through a buffer. Nearly any call may lead to a read, so its name must say so.
	if test, ok := node.(*ast.ForStmt); !ok || isOrdering(test.Cond) {
		return false
	}
	toRead := f.chainToRead(node)
	if toRead == nil {
		return false
	}

	// Behind its read, such a loop may sleep for a limit of the rate, or wait for a reply.
	read := toRead[0]
	if slices.ContainsFunc(source.Direct(node), func(n ast.Node) bool { return n.Pos() < read.Pos() && f.channelOf(n) != nil && f.waitsAtChannel(n) }) {
		return false
	}

	// A loop that reads in some rounds and selects in all serves its channels, as that of a queue in a file does.
	isBranch := func(n ast.Node) bool {
		return n != loopBody(node) && source.Contains(loopBody(node), n) && f.isBranch(n)
	}
	selects := func(s ast.Stmt) bool { return source.Is[*ast.SelectStmt](s) && f.toBlock.endFrom(s) != nil }
	return !slices.ContainsFunc(slices.Collect(f.Enclosing(read)), isBranch) || !slices.ContainsFunc(loopBody(node).List, selects)
}

func (f *debtFinder) chainToRead(loop ast.Node) chain {
	return f.descend(loop, maxChain-1, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		return ok && f.toRead[n] != nil && f.isReadingName(call)
	})
}

// guessBehindWait returns what guessedFrom does if only the name of a call shows that a loop reads its client.
func (f *debtFinder) guessBehindWait(wait ast.Node) string {
	if !f.readsInLoop(wait) {
		return ""
	}
	if callee := f.Object(f.chainToRead(wait).end().(*ast.CallExpr).Fun); !f.IsStandard(callee) {
		return guessedFrom(callee.Name())
	}
	return ""
}

func isOrdering(e ast.Expr) bool {
	test, ok := e.(*ast.BinaryExpr)
	return ok && slices.Contains([]token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ}, test.Op)
}

// readsOneMessage reports whether a function runs only within the rounds of a client's loop, however long it waits itself.
func (f *debtFinder) readsOneMessage(function *source.Function, depth int) bool {
	calls := slices.DeleteFunc(slices.Clone(f.runners[function]), func(call *ast.CallExpr) bool { return f.stageOf(call) != whileServing })
	return depth > 0 && slices.ContainsFunc(calls, func(call *ast.CallExpr) bool {
		if loop := f.EnclosingLoop(call); loop != nil || f.startsGoroutine(call) {
			return !f.startsGoroutine(call) && f.readsInLoop(loop) && !slices.ContainsFunc(source.Direct(loop), f.accepts) && f.isReadingName(call)
		}
		return f.readsOneMessage(f.FunctionAround(call), depth-1)
	})
}

func (s *server) isReadingName(call *ast.CallExpr) bool {
	callee := s.Object(call.Fun)
	return callee != nil && nameOfReading.fits(callee.Name())
}

// servesClient reports whether node lasts as long as a client stays. A loop that only reads is that of a parser.
func (f *debtFinder) servesClient(node ast.Node) bool {
	if loopBody(node) == nil && !isReceive(node) {
		return false
	}
	if _, ok := f.stays[node]; !ok {
		f.stays[node] = f.isStay(node)
	}
	return f.stays[node]
}

func (f *debtFinder) isStay(node ast.Node) bool {
	isSubject := func() bool { return f.state.isSubject(f.Declaration(node)) }
	switch {
	case f.contextOf(node) != nil:
		return f.clauseOf(node) == nil && !f.waitsForClock(node) && isSubject()
	case !f.isEndless(node):
		return false
	case f.readsInLoop(node):
		isSend := func(n ast.Node) bool { return source.Is[*ast.SendStmt](n) }
		dispatches := f.toSubject.endFrom(node) != nil || isSubject() && (f.toWrite.endFrom(node) != nil || slices.ContainsFunc(source.Direct(node), isSend))
		return dispatches && !f.readsOneMessage(f.FunctionAround(node), maxChain)
	}
	return isSubject() && f.toWrite.endFrom(node) != nil && len(f.waitsOf(node)) > 0 && !f.servesRoom(node)
}

// servesRoom reports whether a loop writes to several clients, or makes changes that outlast one.
func (f *debtFinder) servesRoom(loop ast.Node) bool {
	for _, node := range f.nodesNear(loop, 1) {
		if each, ok := node.(*ast.RangeStmt); ok && isCollection(f.TypeOf(each.X)) && f.Variable(each.X) != nil && f.bindingOf(f.Variable(each.X)) != nil {
			return true
		}
		if a := f.changes[node]; a != nil && a.operation == writes && !f.undoes(a) && !f.isTally(a) && f.tieOfHolder(a.target) != toSocket {
			return true
		}
	}
	return false
}

// tieOfHolder returns the tie of the struct at which the path to a field begins.
func (s *survey) tieOfHolder(path ast.Expr) tie {
	if v := s.RootVariable(path); v != nil {
		return s.tieOf(v.Type(), map[types.Type]bool{})
	}
	return 0
}

// endsAtHangUp reports whether a wait would end in an heir as it does when its client hangs up.
func (f *debtFinder) endsAtHangUp(wait ast.Node) bool {
	if loopBody(wait) != nil && (f.toRead.endFrom(wait) != nil || f.toWrite.endFrom(wait) != nil) || f.readsStream(wait) {
		return true
	}
	if f.clauseOf(wait) != nil {
		wait = f.Parents[f.clauseOf(wait)]
	}
	return slices.ContainsFunc(source.Direct(wait), func(n ast.Node) bool { return f.contextOf(n) != nil && f.endsWithRequest(f.contextOf(n), maxChain) })
}

// endsWithRequest reports whether a context may be that of a request, or be derived from one. Other contexts go on in an heir.
func (o *origins) endsWithRequest(context ast.Expr, depth int) bool {
	makers := o.makersOf(context)
	return len(makers) == 0 || slices.ContainsFunc(makers, func(maker ast.Expr) bool {
		if !source.HasPrefix(o.CalleeName(maker), "context.", "os/signal.") {
			return true
		}
		args := maker.(*ast.CallExpr).Args
		return depth > 0 && len(args) > 0 && !o.IsCall(maker, "context.WithoutCancel") && o.endsWithRequest(args[0], depth-1)
	})
}
