package servers

// This file words the remedies that depend on the program. A remedy names a setting only if the build accepts that
// name and the setting makes the server right. If that depends on what the user means, the remedy has the condition.
//
// Semicolons separate alternatives. TestAdvice_Copies in package conformance reads them, and follows each.

import (
	"go/ast"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// An advice says how to share something, or why no setting can.
type advice struct {
	remedy string
	ownIf  string // the condition under which each copy may keep its own, or ""
}

const valuesMayDiffer = "clients may get another value from each copy, as with a statistic"

// phrase returns the text of an advice about v.
func (c *copyChecker) phrase(a advice, v *types.Var) string {
	if own := c.howToOwn(v); a.ownIf != "" && own != "" {
		return a.remedy + "; if " + a.ownIf + ", " + own
	}
	return a.remedy
}

// howToOwn returns "" if the settings have no name for v, as for a parameter.
func (c *copyChecker) howToOwn(v *types.Var) string {
	p := c.state.parts[v]
	switch {
	case p == nil && c.checkNames(Copies{Own: []string{c.nameOf(v)}}) == nil:
		return "list " + c.nameOf(v) + " in own"
	case p == nil || !v.IsField():
		return ""
	case p.isShared:
		return "list " + p.name + " in own, and in dropped if a hub has stored it"
	}
	return "list " + p.name + " in own"
}

// howToShare returns the remedy for a variable or field that each copy has for itself.
func (c *copyChecker) howToShare(v *types.Var) string {
	if setting := c.settingToShare(v, c.rootFor(v)); setting != "" {
		return setting
	}
	return "keep it in a root"
}

// settingToShare returns the change of the settings that shares v, or "". root would share v, unless it is empty.
func (c *copyChecker) settingToShare(v *types.Var, root string) string {
	name := c.nameOf(v)
	if p := c.state.parts[v]; p != nil {
		name = p.name
	}

	switch {
	case v.IsField() && c.state.isNamedOwn(v):
		return "take " + name + " out of own"
	case c.state.parts[v] != nil:
		return "list " + name + " in shared"
	case root != "":
		return "add " + root + " to roots"
	}
	return ""
}

// adviceForPrivate returns the advice for state that the roots leave out. rootOf has the suggested roots.
func (c *copyChecker) adviceForPrivate(s *privateState, rootOf map[*types.Var]string) advice {
	if obstacle := c.obstacleToSharing(s); obstacle.remedy != "" {
		return obstacle
	}
	settings := []string{c.settingToShare(s.variable, rootOf[s.variable])}
	if settings[0] == "" {
		return advice{"keep it in a root", valuesMayDiffer}
	}

	// Without its lock, the first change of the shared variable would end the copy.
	needLock := slices.DeleteFunc(slices.Clone(s.writes), func(a *access) bool { return a.operation != writes || a.serving.writing > 0 })
	for _, lock := range c.privateLocksOf(needLock) {
		if setting := c.settingToShare(lock, rootOf[lock]); setting != "" && !slices.Contains(settings, setting) {
			settings = append(settings, setting)
		}
	}
	return advice{strings.Join(settings, ", and "), valuesMayDiffer}
}

// obstacleToSharing returns the advice for state that no setting can share as it is, and otherwise the zero advice.
func (c *copyChecker) obstacleToSharing(s *privateState) advice {
	if found := c.NewSearch().InType(s.variable.Type(), s.variable.Name()); found != nil && found.What == "a socket" && !c.settings.OneActive {
		return advice{
			setOneActive + ", since copies cannot share " + found.String() + "; or share channels in its place",
			"each copy needs only its own clients",
		}
	}
	if !slices.ContainsFunc(s.writes, func(a *access) bool { return !c.changesCallsInFlight(a) }) {
		return advice{
			"no setting shares it safely: other copies would wait forever for a call whose copy has died",
			"it only saves repeated work, as a singleflight.Group does",
		}
	}

	isGuarded := slices.ContainsFunc(s.writes, func(a *access) bool {
		return a.operation == writesAtomically || a.serving.writing+a.serving.private+a.serving.untraced > 0
	})
	if !isGuarded && !c.settings.OneActive {
		return advice{"keep it in a root, under a lock; or " + setOneActive + ", with which a root needs no lock", valuesMayDiffer}
	}
	return advice{}
}

// changesCallsInFlight reports whether a write changes a map whose entries have a wait group. What a copy has added
// to a shared wait group stays when it dies.
func (c *copyChecker) changesCallsInFlight(a *access) bool {
	target := a.target
	if entry, ok := target.(*ast.IndexExpr); ok {
		target = entry.X
	}
	table, ok := c.TypeOf(target).Underlying().(*types.Map)
	if !ok {
		return false
	}

	isWaitGroup := func(t types.Type) bool { return typeName(t) == "sync.WaitGroup" }
	return isWaitGroup(table.Elem()) || hasFieldOfType(table.Elem(), isWaitGroup)
}

// hasFieldOfType reports whether t is a struct, or points to one, with a field whose type matches.
func hasFieldOfType(t types.Type, matches func(types.Type) bool) bool {
	fields, ok := source.Pointee(t).Underlying().(*types.Struct)
	return ok && slices.ContainsFunc(slices.Collect(fields.Fields()), func(field *types.Var) bool { return matches(field.Type()) })
}

// mayBeStatistic reports whether a write changes a number or a time that names nothing.
func (c *copyChecker) mayBeStatistic(a *access) bool {
	t := a.variable.Type()
	basic, isBasic := t.Underlying().(*types.Basic)
	return (isBasic && basic.Info()&types.IsNumeric != 0 || typeName(t) == "time.Time") && !c.handsOutIDs(a)
}

// adviceForUnlockedChange offers own only for a field that no code treats as state by changing it under a shared lock.
func (c *copyChecker) adviceForUnlockedChange(change *access) string {
	do := advice{remedy: "take a shared lock for writing; or " + setOneActive}
	isGuarded := slices.ContainsFunc(c.accesses, func(a *access) bool { return a.variable == change.variable && a.isWrite() && a.serving.writing > 0 })
	if !isGuarded && c.mayBeStatistic(change) {
		do.ownIf = valuesMayDiffer
	}
	return c.phrase(do, change.variable)
}

// adviceForLifecycle returns the remedy for a field that one copy's start or end changes. To list the field in shared
// ends the finding too, but mends nothing.
func (c *copyChecker) adviceForLifecycle(field *types.Var) string {
	const remove = "remove this change, since the state outlives the copy"

	_, isWritten := c.uses(field, writes)
	_, isWrittenAtomically := c.uses(field, writesAtomically)
	isState := isWritten || isWrittenAtomically
	switch isFlag := isLifecycleFlag(field); {
	case isFlag && !isState:
		return c.howToOwn(field)
	case isFlag || !isState && source.Is[*types.Basic](field.Type().Underlying()):
		return c.phrase(advice{remove, "it records only this copy's progress"}, field)
	}
	return setOwnShutdown + "; or " + remove
}

// adviceForClose returns the remedy for a shared channel that the end of one copy closes.
func (c *copyChecker) adviceForClose(channel *part) string {
	isSentOn, _ := c.uses(channel.variable, sends)
	isClosedForAll := slices.ContainsFunc(c.accesses, func(a *access) bool { return a.variable == channel.variable && c.closesForAll(a) })
	if channel.isListed && !isSentOn && !isClosedForAll {
		return "take " + channel.name + " out of shared, and list " + channel.name + " in dropped if a hub has stored it"
	}
	return setOwnShutdown + "; or leave it open, and stop this copy's receivers by other means, such as a context"
}

// adviceForQueue offers to share a private channel only if that saves its values, and leads to no other fault.
func (c *copyChecker) adviceForQueue(queue *types.Var) string {
	const remedy = "respond only after the change"

	channel, isChannel := queue.Type().Underlying().(*types.Chan)
	isClosed, _ := c.uses(queue, closes)
	if !isChannel || isClosed || c.lacksBuffer(queue) || c.belongsToOneCopy(channel.Elem()) {
		return remedy
	}

	setting := c.settingToShare(queue, c.rootFor(queue))
	if setting == "" {
		return remedy
	}
	return remedy + "; if any copy may do the work, " + setting + ", so that only the work in hand dies with a copy"
}

func (o *origins) lacksBuffer(channel *types.Var) bool {
	return slices.ContainsFunc(o.sources[channel], func(e ast.Expr) bool { return o.IsCall(e, "make") && len(e.(*ast.CallExpr).Args) == 1 })
}

// belongsToOneCopy reports whether a message of type t has a resource, a context or a function, which may capture either.
func (s *server) belongsToOneCopy(t types.Type) bool {
	isBound := func(t types.Type) bool {
		return source.Is[*types.Signature](t.Underlying()) || source.ResourceOfType(typeName(t)) != "" || source.HasPrefix(typeName(t), "context.", "net/http.Request")
	}
	return isBound(t) || hasFieldOfType(t, isBound) || s.NewSearch().InType(t, "") != nil
}

// uses reports whether any code applies an operation to v, and whether serving code does.
func (c *copyChecker) uses(v *types.Var, op operation) (anywhere, whileServing bool) {
	for _, a := range c.accesses {
		if a.variable == v && a.operation == op {
			anywhere, whileServing = true, whileServing || a.serving.phase != 0
		}
	}
	return anywhere, whileServing
}
