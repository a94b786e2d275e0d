package stateview

// This file plans `distgear state set` and `distgear state delete`: it follows the path, checks the guard, and reports
// the old and the new value.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

const (
	mostWorkOfEdit = 3 * mostWork
	mostEditBytes  = 768 << 10 // of the records, which travel in one message
	sizeOfReport   = 64 << 10  // bytes, roughly, of the old value and of the new one
	limitOfReport  = 100       // elements of each of their collections
)

// A Plan is an edit that fits the state as it was inspected.
type Plan struct {
	status.EditedValue

	Records []byte // of one commit; empty if nothing differs
}

// An editor plans one edit, or builds the key that a path names. It gives up at the first fault.
//
// All of its assignments change only what differs. That keeps what JSON does not tell, such as the zone of a time, when
// an operator sets what Show has printed. It also makes a comparison a *trial*: an assignment that ends at its first change.
type editor struct {
	*reader
	at   site
	mode mode

	// A map's element, a channel's value and the value in an interface are changed in a copy. These store the copies on
	// the path, and run from the last to the first.
	writeBacks []func()

	assigned   map[identity]bool // the structs and maps that the value has named so far
	containers []value           // those on the path
	notes      []string

	// Nothing that an operator learns may depend on what a hidden value was.
	isInHidden, hasSetHidden bool

	// These are filled when they are needed.
	spine         map[uint64]*spineObject
	implements    map[[2]*storedform.Type]bool // an interface, and a type that the state has in it
	outgrownFacts []catalogue.Fact
}

// A site is the value that the editor is working on.
type site struct {
	*location

	// owners has the names under which a build may have widened a number here: the nearest field or root, and the types
	// since then.
	owners []string

	depth int // of the walk, with pointers and interfaces
}

// Edit plans a request with the verb status.SetValue or status.DeleteValue. New objects get the IDs from firstID on.
func Edit(in *coordinator.Inspection, q status.StateRequest, firstID uint64) (plan *Plan, err *status.StateError) {
	err = read(in, func(r *reader) {
		r.usesNewNames = true
		plan = r.newEditor(firstID).plan(q)
	})
	if err == errTooLarge && q.Verb == status.DeleteValue {
		err = errMovesTooMany
	}
	return plan, err
}

func (r *reader) newEditor(firstID uint64) *editor {
	if r.draft == nil {
		r.draft = &draft{nextID: firstID, changedMaps: map[uint64]*changedMap{}}
	}
	return &editor{reader: r, assigned: map[identity]bool{}, implements: map[[2]*storedform.Type]bool{}}
}

// refuse gives up with a text about the present site.
func (e *editor) refuse(cause, format string, args ...any) {
	giveUp(cause, "%.1000s %s", e.at.String(), fmt.Sprintf(format, args...))
}

// spend counts one unit of work, and gives up beyond the bound.
func (e *editor) spend() {
	e.catalogue.Work++
	if pages, bytes := e.heap.Loaded(); e.catalogue.Work+pages*workOfPage+bytes/bytesPerWork > mostWorkOfEdit {
		panic(errTooLarge)
	}
}

var (
	errTooLarge = status.StateErrorf(status.BadRequest, "the change is too large for one step, during which all copies wait; name a smaller part")

	errMovesTooMany = status.StateErrorf(status.BadRequest, "the deletion would move too many other elements for one step, during which all copies wait; "+
		"give the element a harmless value instead; or, if the order does not matter, give it that of the last element, and delete the last")
)

func (e *editor) plan(q status.StateRequest) *Plan {
	isDeletion := q.Verb == status.DeleteValue
	var wanted, guard *literal
	if !isDeletion {
		wanted = e.readOperand(string(q.Edit.Value))
	}
	if len(q.Edit.If) > 0 {
		guard = e.readOperand(string(q.Edit.If))
	}

	t := e.locate(q.Path, !isDeletion)
	p := &Plan{EditedValue: status.EditedValue{Path: e.at.String(), Type: t.value.Type.Name, DryRun: q.Edit.DryRun}}
	if !t.isNew {
		p.Old = e.report(t.value)
	}
	if guard != nil {
		e.checkGuard(t, guard, p.Old)
	}

	// The stored zero of a setting says nothing about the copies, so it must not pass for the wanted value.
	if kind := t.value.kind(); kind.IsNumber() || kind == catalogue.String {
		e.checkWritable(t.value)
	}

	if isDeletion {
		e.delete(t)
	} else {
		e.set(t.value, wanted)
	}
	for _, writeBack := range slices.Backward(e.writeBacks) {
		writeBack()
	}
	if p.Differs = e.draft.changesState() || e.hasSetHidden; p.Differs {
		changed, _ := t.value.resolve()
		if isDeletion {
			changed = value{}
		}
		e.wakeWaiters(append(e.containers, changed))
	}
	if p.Records = e.draft.records(); len(p.Records) > mostEditBytes {
		panic(errTooLarge)
	}

	if !isDeletion {
		p.New = e.report(t.value)
	}
	p.Notes = e.notes
	return p
}

func (e *editor) readOperand(text string) *literal {
	if len(text) > status.LongestEditValue {
		giveUp(status.BadRequest, "the value has more than %d KiB; set it in parts", status.LongestEditValue>>10)
	}
	l := parseLiteral(text)
	e.resolveReferences(l)
	return l
}

// report returns a value as Show would, in less room. It has its own allowance of work.
func (e *editor) report(v value) []byte {
	defer func(work int) { e.catalogue.Work = work }(e.catalogue.Work)
	e.catalogue.Work = 0

	shown := &encoder{reader: e.reader, limit: limitOfReport, levels: mostLevels, size: fullSize - sizeOfReport, shown: map[identity]*location{}}
	return []byte(shown.encode(v, &location{step: e.at.String()}))
}

func (e *editor) checkGuard(t destination, guard *literal, old []byte) {
	if t.isNew {
		e.refuse(status.Conflict, "does not exist, so the condition does not hold, and nothing is changed")
	}
	if t.value.isHidden() {
		e.refuse(status.Forbidden, "is hidden, so a condition cannot test it")
	}
	if v, _ := t.value.resolve(); guard.isObject() && len(guard.members) == 0 && v.kind() == catalogue.Struct && !v.isEmpty() {
		e.refuse(status.BadRequest, "would meet the condition {} whatever it is; give at least one field")
	}
	if !e.matches(t.value, guard, asGuard) {
		e.refuse(status.Conflict, "is not what the condition says, and nothing is changed; it is %.500s", old)
	}
}

// A destination is the value that a path names, and how that lies in its container.
type destination struct {
	value     value
	container value // does not exist for a root
	step      step
	isNew     bool // it is the element for a key that the map lacks

	entry entry // in a map
}

// locate follows a path, and leaves the editor at its end.
func (e *editor) locate(path string, mayBeNew bool) destination {
	switch path = strings.TrimPrefix(strings.TrimSpace(path), "."); {
	case path == "":
		giveUp(status.BadRequest, "the path is empty; begin it with a root: %s", joinNames(e.roots()))
	case len(path) > longestPath:
		giveUp(status.BadRequest, "the path is longer than %d bytes", longestPath)
	case path == status.InheritedWork || strings.HasPrefix(path, status.InheritedWork+"["):
		giveUp(status.BadRequest, "inherited work belongs to the copy that has it, and cannot be changed at the hub; "+
			"to discard it, list its site in dropped: in distgear.yaml")
	}

	root, found, path := cutRoot(e.roots(), path)
	t := destination{value: root.value}
	e.at = site{location: &location{step: found}, owners: []string{root.name}}
	e.noteIfDropped(root.name)
	if !t.value.exists() {
		e.refuse(status.BadRequest, "has no value that the hub can read")
	}

	for path != "" {
		s, rest := mustCutStep(path)
		container := e.open(t.value)
		if e.containers = append(e.containers, container); container.kind() == catalogue.Map {
			t, rest = e.enterMap(container, s, rest, mayBeNew)
		} else {
			t = e.enter(container, s)
		}
		e.at.location, path = &location{parent: e.at.location, step: path[:len(path)-len(rest)]}, rest
	}
	return t
}

// open is resolve on the way to a change.
func (e *editor) open(v value) value {
	v.refuseHidden(e.at.String())
	for range mostIndirections {
		e.spend()
		e.addOwner(v)

		var next value
		switch v.kind() {
		case catalogue.Func:
			e.refuse(status.BadRequest, "is a function, whose variables only a copy can change")
		case catalogue.Pointer:
			next = v.elem()
		case catalogue.Interface:
			var writeBack func()
			next, writeBack = e.openInterface(v)
			e.writeBacks, e.at.owners = append(e.writeBacks, writeBack), nil
		case catalogue.Struct:
			if v.asLibraryValue() != nil || v.Type.Name == "time.Location" {
				e.refuse(status.BadRequest, "is a %s, which can only be set as a whole", v.Type.Name)
			}
			next = v.unwrap()
		default:
		}

		if !next.exists() {
			break
		}
		v = next
	}
	return v
}

func (e *editor) addOwner(v value) { e.at.owners = append(slices.Clip(e.at.owners), v.Type.Name) }

// enter takes a step into anything but a map.
func (e *editor) enter(container value, s step) destination {
	t := destination{container: container, step: s, value: part{value: container}.enter(s, e.at.String()).value}
	switch {
	case container.isList():
	case container.kind() == catalogue.Struct:
		e.at.owners = []string{t.value.Node.FullName()}
		e.noteIfDropped(t.value.Node.FullName())
	case container.kind() == catalogue.Chan:
		e.writeBacks = append(e.writeBacks, func() {
			if t.value.isChanged {
				e.replaceBuffered(container, s.index(), t.value.AppendValue(nil))
			}
		})
	}
	return t
}

func (e *editor) noteIfDropped(name string) {
	if e.catalogue.Number(catalogue.Dropped, name) != 0 {
		e.notes = append(e.notes, "a build has dropped "+name+", and only the builds that have it see this change")
	}
}

func (e *editor) delete(t destination) {
	switch c := t.container; {
	case c.kind() == catalogue.Map:
		e.deleteEntry(c, t.entry)
	case c.kind() == catalogue.Slice:
		e.deleteElement(c, t.step.index())
	case c.kind() == catalogue.Chan:
		e.replaceBuffered(c, t.step.index(), nil)
	case c.exists() && c.isList():
		e.unlink(c, t.value)
	default:
		e.refuse(status.BadRequest, "is neither an entry of a map nor an element of a slice, list or channel; use `distgear state set` to give it another value, such as null or 0")
	}
}
