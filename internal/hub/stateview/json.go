package stateview

// This file writes values as JSON. All names that are not the program's begin with "$".

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	mostLevels    = 32
	mostOmissions = 20

	// Sizes in bytes. Beyond fullSize, only the small fields of the structs that are open still follow.
	fullSize        = 256 << 10
	overfullSize    = fullSize + 64<<10
	sizeOfOmissions = 32 << 10
)

// Show answers a request with the verb status.ShowState.
func Show(in *coordinator.Inspection, q status.StateRequest) (result *status.StateValue, err *status.StateError) {
	err = read(in, func(r *reader) {
		r.usesNewNames = q.NewNames
		e := &encoder{reader: r, limit: q.Limit, levels: min(cmp.Or(q.Depth, mostLevels), mostLevels), after: q.After, shown: map[identity]*location{}}
		v := e.encodePath(q.Path)
		v.Parked, v.Renamed = Parked(r.heap.Roots()), e.renamed
		if e.after != "" {
			giveUp(status.BadRequest, "the value at %q has no pages; give the cursor with the path that it came with", v.Path)
		}
		v.Omitted, result = e.listOmissions(), v
	})
	return result, err
}

// encodePath returns a result without its omissions.
func (e *encoder) encodePath(path string) *status.StateValue {
	if path == status.InheritedWork {
		return &status.StateValue{Path: path, Value: []byte(e.encodeDuties(&location{step: path}))}
	}

	p, path := e.find(path)
	top := &location{step: path}
	if p.value.exists() {
		return &status.StateValue{Path: path, Type: p.value.Type.Name, Value: []byte(e.encode(p.value, top))}
	}
	return &status.StateValue{Path: path, Value: []byte(e.encodeMembers(nil, p.members, top))}
}

// An encoder writes one result. Its methods return JSON.
type encoder struct {
	*reader
	limit, levels int
	after         string // the cursor, until the outermost value takes it

	size      int // bytes so far
	shown     map[identity]*location
	omissions []omission
	renamed   map[string]string // see status.StateValue
}

// A location is a path that is only put together if it is needed.
type location struct {
	parent *location
	step   string
	level  int
}

func (l *location) String() string {
	if l == nil {
		return ""
	}
	return strings.TrimPrefix(l.parent.String()+l.step, ".")
}

func (l *location) field(name string) *location { return &location{l, "." + name, l.level + 1} }
func (l *location) index(text string) *location { return &location{l, "[" + text + "]", l.level + 1} }

// An identity is equal for two ways to one struct or collection.
type identity struct {
	object, address, length uint64
	typ                     *storedform.Type
}

type omission struct {
	at         *location
	what, next string
}

func (e *encoder) isFull() bool { return e.size > fullSize || e.isExhausted() }

// literal counts a piece of JSON, with the separator behind it.
func (e *encoder) literal(text string) string {
	e.size += len(text) + 1
	e.catalogue.Work++
	return text
}

func (e *encoder) marshal(v any) string {
	text, _ := json.Marshal(v) // strings, bytes and finite numbers
	return e.literal(string(text))
}

func (e *encoder) named(name, encoded string) string { return e.marshal(name) + ":" + encoded }
func (e *encoder) object(members ...string) string {
	return e.literal("{") + strings.Join(members, ",") + e.literal("}")
}
func (e *encoder) array(elements []string) string {
	return e.literal("[") + strings.Join(elements, ",") + e.literal("]")
}
func (e *encoder) mark(name string, v any) string { return e.object(e.named(name, e.marshal(v))) }

// omit records what is left out, and returns the member of an object that says so.
func (e *encoder) omit(at *location, what, next string) string {
	e.omissions = append(e.omissions, omission{at, what, next})
	return e.named("$omitted", e.marshal(what))
}

// listOmissions returns the outermost omissions, which leave out most.
func (e *encoder) listOmissions() []status.Omission {
	slices.SortStableFunc(e.omissions, func(a, b omission) int { return a.at.level - b.at.level })

	list, size := []status.Omission{}, 0
	for _, o := range e.omissions[:min(len(e.omissions), mostOmissions)] {
		path := o.at.String()
		if size += len(path) + len(o.what); size > sizeOfOmissions && len(list) > 0 {
			break
		}
		list = append(list, status.Omission{Path: path, What: o.what, Next: o.next})
	}
	return list
}

func (e *encoder) encode(declared value, at *location) string {
	v, dynamic := declared.resolve()
	if !v.exists() {
		return e.mark("$opaque", "")
	}
	if declared.isHidden() {
		return e.mark("$hidden", declared.Type.Name)
	}
	if known := v.asLibraryValue(); known != nil {
		return e.marshal(known)
	}

	switch v.kind() {
	case catalogue.Bool, catalogue.Int, catalogue.Uint, catalogue.Counter, catalogue.Tickets:
		return e.literal(v.formatInteger())
	case catalogue.Float:
		return e.encodeFloat(v)
	case catalogue.Complex:
		return e.marshal(strconv.FormatComplex(v.number().Complex(), 'g', -1, int(8*v.Type.Size)))
	case catalogue.Lock:
		return e.object()
	case catalogue.Struct:
		// A struct is shown where it lies, even if a pointer has led to it before.
		if v == declared {
			delete(e.shown, v.identity())
		}
		return e.once(v, at, func() string { return e.encodeStruct(v, dynamic, at) })
	case catalogue.Map:
		if m, ok := v.asMap(); ok {
			return e.once(v, at, func() string { return e.encodeMap(m, at) })
		}
	default:
		if s, ok := v.sequence(); ok {
			return e.encodeSequence(v, s, at)
		}
	}
	return e.encodeUnfollowed(v)
}

func (e *encoder) encodeFloat(v value) string {
	switch f := v.number().Float(); {
	case math.IsNaN(f) || math.IsInf(f, 0):
		return e.marshal(strconv.FormatFloat(f, 'g', -1, 64))
	case v.Type.Size == 4 && float64(float32(f)) == f: // or a build has widened it
		return e.marshal(float32(f))
	default:
		return e.marshal(f)
	}
}

// encodeUnfollowed encodes a pointer of any kind that leads to no stored value.
func (e *encoder) encodeUnfollowed(v value) string {
	switch l := v.leaf(); {
	case l.IsNil():
		return e.literal("null")
	case l.To == protocol.ToImage:
		return e.object() // it has no size
	case l.To == protocol.ToOwn:
		return e.mark("$name", e.catalogue.FactAt(l.Target).Name)
	case l.To == protocol.ToType:
		return e.mark("$name", e.catalogue.TypeAt(l.Target).Name)
	}
	return e.mark("$opaque", v.Type.Name)
}

// identity has the object 0 for a value that no pointer can lead to.
func (v value) identity() identity {
	switch v.kind() {
	case catalogue.Map, catalogue.Chan:
		return identity{object: v.leaf().Target}
	case catalogue.Slice:
		l := v.leaf()
		length, _ := v.Bounds(v.Spot)
		return identity{l.Target, l.Address, length, v.Type}
	default:
		if v.object.ID == 0 || v.Node.Count == 0 {
			return identity{}
		}
		return identity{object: v.object.ID, address: v.Node.Address(v.Elements, v.Index, v.Skew), typ: v.Type}
	}
}

// once calls encode for a struct or a collection, unless that is shown already or beyond the limits.
func (e *encoder) once(v value, at *location, encode func() string) string {
	id := v.identity()
	if first := e.shown[id]; first != nil {
		return e.mark("$ref", first.String())
	}
	if at.level > 0 && (at.level >= e.levels || e.isFull()) {
		return e.object(e.omit(at, v.Type.Name, ""))
	}

	if id.object != 0 {
		e.shown[id] = at
	}
	return encode()
}

func (e *encoder) encodeStruct(v value, dynamic *storedform.Type, at *location) string {
	if v.isList() {
		return e.encodeList(v, at)
	}

	var encoded []string
	fields := slices.DeleteFunc(v.fields(), func(f member) bool { return f.value.onlySynchronizes() })
	if v.Type.IsClosure() {
		name, _, _ := strings.Cut(e.catalogue.FactAt(fields[0].value.leaf().Target).Name, " ") // its signature follows
		encoded, fields = append(encoded, e.named("$name", e.marshal(name))), fields[1:]
	} else if dynamic != nil {
		encoded = append(encoded, e.named("$type", e.marshal(dynamic.Name)))
	}
	return e.encodeMembers(encoded, fields, at)
}

// encodeMembers returns the object with some members that are encoded already, and with others.
func (e *encoder) encodeMembers(encoded []string, members []member, at *location) string {
	for _, m := range members {
		name := e.shownName(m, members)
		if e.size > overfullSize {
			return e.object(append(encoded, e.omit(at.field(name), "the fields from "+name+" on", ""))...)
		}
		encoded = append(encoded, e.named(name, e.encode(m.value, at.field(name))))
	}
	return e.object(encoded...)
}
