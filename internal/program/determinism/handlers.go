package determinism

import (
	"go/ast"
	"go/constant"
	"go/types"
	"slices"
)

// durableOnly lists the calls that fail in a run that is not durable.
const durableOnly = "Run.Approve Run.Receive Run.ReceiveWithin Run.Continue Event.RaiseFrom"

// A handlerSearch finds the handlers of durable events, and collects their slips.
type handlerSearch struct {
	*checker
	found summary
}

// checkHandlers returns the slips of the package's durable handlers, and fills c.handlerParams.
func (c *checker) checkHandlers() []slip {
	h := &handlerSearch{checker: c}
	for _, file := range c.pass.Files {
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.CompositeLit:
				if durable := c.eventField(n, "Durable"); c.mayBeTrue(durable) {
					h.addHandler(c.eventField(n, "On"), c.constant(durable) == nil)
				}
			case *ast.AssignStmt:
				h.checkAssignment(n)
			case *ast.CallExpr:
				h.checkCall(n)
			}
		}
	}
	return h.found.Slips
}

// checkAssignment handles e.Durable = true and e.On = f.
func (h *handlerSearch) checkAssignment(n *ast.AssignStmt) {
	for target, value := range assignments(n) {
		if event := h.eventOf(target, "Durable"); event != nil && h.mayBeTrue(value) {
			for _, on := range h.fieldValues(event, "On", map[ast.Expr]bool{}) {
				h.addHandler(on, h.constant(value) == nil)
			}
		}
		if event := h.eventOf(target, "On"); event != nil && slices.ContainsFunc(h.fieldValues(event, "Durable", map[ast.Expr]bool{}), h.mayBeTrue) {
			h.addHandler(value, false)
		}
	}
}

// checkCall handles the constructors of other packages, and the calls that only a durable handler can make.
func (h *handlerSearch) checkCall(call *ast.CallExpr) {
	fn := h.function(call.Fun)
	if f := h.factOf(fn); f != nil {
		for _, i := range f.HandlerParams {
			h.addArguments(call, fn.Signature(), i, f.MaybeDurable)
		}
	}

	if fn == nil || fn.Pkg() == nil || fn.Pkg().Path() != Library || !matches(localName(fn), durableOnly) {
		return
	}
	for outer := range h.ancestors(call) {
		if bodyOf(outer) != nil && hasRun(h.signature(outer)) {
			h.found.merge(h.summarize(outer))
			return
		}
	}
}

// addHandler notes that on handles a durable event. If maybe is set, it depends on a variable whether the event is durable.
func (h *handlerSearch) addHandler(on ast.Expr, maybe bool) {
	if on == nil {
		return
	}

	for _, to := range h.allCallees(on) {
		var s summary
		h.addCallee(&s, to.name, to)
		h.found.merge(&s)

		// A wrapper, as in On: logged(f), calls what it was given. The tracer has found f, so the other calls of the wrapper do not count.
		for param := range s.calledParams {
			if to.param != nil || h.sharesFunction(on, param) {
				h.addParam(param, maybe)
			}
		}
	}
}

// sharesFunction reports whether param belongs to a function around e.
func (h *handlerSearch) sharesFunction(e ast.Expr, param *types.Var) bool {
	return slices.ContainsFunc(slices.Collect(h.ancestors(e)), func(outer ast.Node) bool {
		return bodyOf(outer) != nil && slices.Contains(slices.Collect(h.signature(outer).Params().Variables()), param)
	})
}

// addParam notes that a constructor makes its parameter a handler, and adds what its callers pass.
func (h *handlerSearch) addParam(param *types.Var, maybe bool) {
	if _, ok := h.handlerParams[param]; ok {
		return
	}
	h.handlerParams[param] = maybe

	for _, call := range h.calls {
		for _, to := range h.callees(call.Fun) {
			signature := h.signature(h.source(to))
			if i := slices.Index(slices.Collect(signature.Params().Variables()), param); i >= 0 {
				h.addArguments(call, signature, i, maybe)
			}
		}
	}
}

func (h *handlerSearch) addArguments(call *ast.CallExpr, signature *types.Signature, param int, maybe bool) {
	if maybe && slices.ContainsFunc(call.Args, h.isFalse) { // as in newEvent("status", false, f)
		return
	}
	for i, arg := range call.Args {
		if paramIndex(signature, i) == param {
			h.addHandler(arg, maybe)
		}
	}
}

// fieldValues returns what the package gives to a field of an event.
func (c *checker) fieldValues(event ast.Expr, field string, seen map[ast.Expr]bool) (values []ast.Expr) {
	if seen[event] {
		return nil
	}
	seen[event] = true

	var sources []ast.Expr
	switch e := ast.Unparen(event).(type) {
	case *ast.CompositeLit:
		if value := c.eventField(e, field); value != nil {
			return []ast.Expr{value}
		}
		if !isEvent(c.typeOf(e)) {
			sources = e.Elts
		}
	case *ast.UnaryExpr:
		sources = []ast.Expr{e.X}
	case *ast.CallExpr:
		if field == "On" {
			return slices.DeleteFunc(slices.Clone(e.Args), func(arg ast.Expr) bool { return !holdsFunc(c.typeOf(arg)) })
		}
		if decl := c.decls[c.function(e.Fun)]; decl != nil && !slices.ContainsFunc(e.Args, c.isFalse) {
			sources = c.results(decl)
		}
	default:
		holder := c.holder(e)
		sources, values = c.values[holder], c.assignedTo(holder, field)
	}

	for _, source := range sources {
		values = append(values, c.fieldValues(source, field, seen)...)
	}
	return values
}

// assignedTo returns the values of all assignments to a field of the event in holder.
func (c *checker) assignedTo(holder *types.Var, field string) (values []ast.Expr) {
	for _, use := range c.uses[holder] {
		for outer := range c.ancestors(use) {
			for target, value := range assignments(outer) {
				if event := c.eventOf(target, field); event != nil && c.holder(event) == holder {
					values = append(values, value)
				}
			}
		}
	}
	return values
}

// eventField returns the value that the literal of an Event gives to a field, or nil.
func (c *checker) eventField(lit *ast.CompositeLit, name string) ast.Expr {
	if isEvent(c.typeOf(lit)) {
		for field, value := range c.fields(lit) {
			if field.Name() == name {
				return value
			}
		}
	}
	return nil
}

// eventOf returns x if e is x.field and x is an Event, or a struct that embeds one. Otherwise it returns nil.
func (c *checker) eventOf(e ast.Expr, field string) ast.Expr {
	selector, ok := e.(*ast.SelectorExpr)
	if v := c.variable(e); !ok || v == nil || v.Name() != field || v.Pkg().Path() != Library {
		return nil
	}
	return selector.X
}

func isEvent(t types.Type) bool { return typeName(t) == Library+".Event" }

func (c *checker) constant(e ast.Expr) constant.Value { return c.info.Types[e].Value }

func (c *checker) isFalse(e ast.Expr) bool {
	v := c.constant(e)
	return v != nil && v.Kind() == constant.Bool && !constant.BoolVal(v)
}

func (c *checker) mayBeTrue(e ast.Expr) bool { return e != nil && !c.isFalse(e) }
