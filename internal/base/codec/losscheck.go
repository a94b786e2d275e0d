package codec

import (
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/userjson"
)

// A lossCheck says where in the values of one type to look for data that encoding would drop or change. The check of a
// type that cannot lose data is nil. Values are judged and not types, because a field that stays zero loses nothing.
type lossCheck struct {
	methods   methodUse
	byPointer bool // the type marshals itself only where it is addressable: not in a map or an interface

	key, elem *lossCheck // of a pointer, slice, array or map
	fields    []sentField
	unsent    []unsentField
}

// methodUse says how far the methods of a type for JSON or text are relied on.
type methodUse uint8

const (
	noMethods      methodUse = iota
	bothMethods              // the author has chosen the form, and is trusted
	onlyUnmarshals           // the method may restore what JSON has not written
	onlyMarshals             // the reader may not understand the form
	embedsMethods            // the methods may be those of an embedded field, and write nothing else
)

// A sentField is a field that JSON writes.
type sentField struct {
	userjson.Field

	check       *lossCheck
	hasPresence bool // it has the optional bytes of a protobuf message, for which empty differs from nil
}

// An unsentField is a field that JSON does not write, or cannot read.
type unsentField struct {
	path  string
	index []int
	cause omission
}

type omission uint8

const (
	unexported omission = iota
	hidden              // another field has its name
	declared            // by the tag "-"
	unsettable          // an embedded pointer to an unexported struct, whose fields are written
)

// lossRisks says what can go wrong with the values of a type, and so when they must be examined.
type lossRisks struct {
	untraced bool // data may be lost without a trace in the JSON
	text     bool // bytes that are not UTF-8 may be replaced, which leaves U+FFFD in the JSON
	failure  bool // encoding may fail

	extraNames     bool // a method may write names that the type does not read
	loneAppendText bool // a type has AppendText, and cannot read that text
}

// lossPlanner builds the lossCheck of a type.
type lossPlanner struct {
	lossRisks

	planned map[reflect.Type]*lossCheck
}

var (
	errorType    = reflect.TypeFor[error]()
	timeType     = reflect.TypeFor[time.Time]()
	bigFloatType = reflect.TypeFor[big.Float]()
	syncMapType  = reflect.TypeFor[sync.Map]()
	zeroReporter = reflect.TypeFor[interface{ IsZero() bool }]()
)

func (ti *typeInfo) planLossCheck() {
	p := lossPlanner{planned: map[reflect.Type]*lossCheck{}}
	ti.loss = p.plan(ti.typ)
	ti.risks = p.lossRisks
}

func (p *lossPlanner) plan(t reflect.Type) *lossCheck {
	if c, ok := p.planned[t]; ok || isSyncType(t) {
		p.failure = p.failure || c != nil // a value may have a cycle
		return c
	}
	c := &lossCheck{methods: methodUseOf(t)}
	p.planned[t] = c // t may contain itself

	if marshals := userjson.Marshals(reflect.PointerTo(t)); marshals && !hasText(t) {
		p.loneAppendText = true
	} else if marshals && c.methods != noMethods {
		c.byPointer = !userjson.Marshals(t)
		p.text, p.failure = true, true
		p.extraNames = p.extraNames || c.methods == onlyMarshals
		p.untraced = p.untraced || c.methods != bothMethods || c.byPointer || t == timeType
		return c
	}

	switch k := t.Kind(); k {
	case reflect.String:
		p.text, p.failure = true, p.failure || t == reflect.TypeFor[json.Number]()
		return c
	case reflect.Interface:
		p.untraced = true
		return c
	case reflect.Pointer, reflect.Slice, reflect.Array:
		c.elem = p.plan(t.Elem())
		if k == reflect.Pointer && mayBeNull(t.Elem()) {
			p.untraced = true
			return c
		}
	case reflect.Map:
		c.key, c.elem = p.plan(t.Key()), p.plan(t.Elem())
		p.failure = p.failure || c.key == nil // JSON has no names for some types of keys
		p.untraced = p.untraced || t.Key().Kind() != reflect.String && t.Key().Implements(textMarshaler)
	case reflect.Struct:
		fields, _ := userjson.Fields(t)
		for _, f := range fields {
			sent := sentField{f, p.plan(f.Type), f.MayOmit && isOptionalBytes(t.FieldByIndex(f.Index))}
			mayOmitData := sent.hasPresence || f.OmitZero && pointerTo(f.Type).Implements(zeroReporter)
			if p.untraced = p.untraced || mayOmitData; sent.check != nil || mayOmitData {
				c.fields = append(c.fields, sent)
			}
		}
		p.planUnsent(c, fields, t, "", nil, nil)
	default:
		p.failure = p.failure || k > reflect.Uintptr
	}

	if c.key == nil && c.elem == nil && c.fields == nil && c.unsent == nil {
		p.planned[t] = nil
	}
	return p.planned[t]
}

// planUnsent lists the fields of the struct t that are not among sent. t is embedded at index in the struct that c
// checks, through the types outer, or is that struct.
func (p *lossPlanner) planUnsent(c *lossCheck, sent []userjson.Field, t reflect.Type, prefix string, index []int, outer []reflect.Type) {
	outer = append(slices.Clip(outer), t)
	for f := range t.Fields() {
		at := slices.Concat(index, f.Index)
		add := func(cause omission) {
			c.unsent = append(c.unsent, unsentField{prefix + f.Name, at, cause})
			p.untraced = p.untraced || cause != declared
		}
		isSent := slices.ContainsFunc(sent, func(s userjson.Field) bool { return slices.Equal(s.Index, at) })
		hasSent := slices.ContainsFunc(sent, func(s userjson.Field) bool { return len(s.Index) > len(at) && slices.Equal(s.Index[:len(at)], at) })

		switch embedded := pointerTo(f.Type).Elem(); {
		case isSent, !mayHoldData(t, f):
		case isDeclaredUnsent(f):
			add(declared)
		case hasSent || f.Anonymous && embedded.Kind() == reflect.Struct && embedded != syncMapType && !slices.Contains(outer, embedded):
			p.planUnsent(c, sent, embedded, prefix+f.Name+".", at, outer)
			if hasSent && !f.IsExported() && f.Type.Kind() == reflect.Pointer {
				add(unsettable)
			}
		case f.IsExported():
			add(hidden)
		default:
			add(unexported)
		}
	}
}

func methodUseOf(t reflect.Type) methodUse {
	if t.Kind() == reflect.Interface || t.Kind() == reflect.Pointer || !hasText(t) {
		return noMethods
	}

	switch p := reflect.PointerTo(t); {
	case !userjson.Marshals(p):
		return onlyUnmarshals
	case !userjson.Unmarshals(p):
		return onlyMarshals
	case t.Kind() == reflect.Struct && slices.ContainsFunc(slices.Collect(t.Fields()), embedsMarshaler):
		return embedsMethods
	}
	return bothMethods
}

func embedsMarshaler(f reflect.StructField) bool {
	return f.Anonymous && (userjson.Marshals(pointerTo(f.Type)) || hasBinary(f.Type))
}

// mayBeNull reports whether JSON writes the zero value of t as null, so that a pointer to it comes back as nil.
func mayBeNull(t reflect.Type) bool {
	k := t.Kind()
	return (k == reflect.Pointer || k == reflect.Slice || k == reflect.Map || k == reflect.Interface) && (k == reflect.Pointer || !hasText(t))
}

func isDeclaredUnsent(f reflect.StructField) bool { return f.Tag.Get("json") == "-" }

// mayHoldData reports whether the field f of the struct t can have a meaning in another process.
func mayHoldData(t reflect.Type, f reflect.StructField) bool {
	isProtobufCache := (f.Name == "state" || f.Name == "sizeCache") && isProtobufMessage(t)
	if !f.IsExported() && f.Type == errorType && reflect.PointerTo(t).Implements(errorType) {
		return false // the cause of an error is reported beside its value
	}
	return f.Name != "_" && f.Type.Size() > 0 && f.Type != unknownFieldsType && !isSyncType(f.Type) && !isProtobufCache
}

// isOptionalBytes reports whether f is a field of bytes whose presence protobuf records. In proto3, that takes the
// keyword optional, which the tag shows as oneof.
func isOptionalBytes(f reflect.StructField) bool {
	options := strings.Split(f.Tag.Get("protobuf"), ",")
	return f.Type == reflect.TypeFor[[]byte]() && options[0] == "bytes" && (!slices.Contains(options, "proto3") || slices.Contains(options, "oneof"))
}

func isProtobufMessage(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ ProtoMessage() }]()) ||
		t.NumField() > 0 && strings.HasPrefix(t.Field(0).Type.PkgPath(), "google.golang.org/protobuf/")
}

// isSyncType reports whether t is a struct of package sync other than Map, or points to one. Its state has no meaning in
// another process, and reading it would be a data race.
func isSyncType(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && t.PkgPath() == "sync" && t != syncMapType
}
