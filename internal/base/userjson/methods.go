package userjson

import (
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"sync"
)

// typeFacts describes how encoding/json treats a type. It does not change after construction.
type typeFacts struct {
	writesJSON, marshals, unmarshals bool

	// Only a struct has these.
	fields, hidden []Field
	takesAnyName   bool
}

// knownTypes caches the typeFacts of each type, because patterns and identities ask for them at each value. It
// never shrinks; the number of types in the program bounds it.
var knownTypes sync.Map // reflect.Type → *typeFacts

func factsOf(t reflect.Type) *typeFacts {
	if facts, ok := knownTypes.Load(t); ok {
		return facts.(*typeFacts)
	}
	facts, _ := knownTypes.LoadOrStore(t, newTypeFacts(t))
	return facts.(*typeFacts)
}

func newTypeFacts(t reflect.Type) *typeFacts {
	// The methods of encoding/json/v2 are looked up by name, because GOEXPERIMENT=nojsonv2 removes that package.
	_, writesStream := t.MethodByName("MarshalJSONTo")
	_, readsStream := t.MethodByName("UnmarshalJSONFrom")

	facts := &typeFacts{writesJSON: writesStream || implements[json.Marshaler](t)}
	facts.marshals = facts.writesJSON || implements[encoding.TextAppender](t) || implements[encoding.TextMarshaler](t)
	facts.unmarshals = readsStream || implements[json.Unmarshaler](t) || implements[encoding.TextUnmarshaler](t)

	if t.Kind() == reflect.Struct {
		all := collectFields(t, "", 0, nil)
		facts.fields, facts.hidden = resolveConflicts(all)
		facts.takesAnyName = slices.ContainsFunc(all, func(f Field) bool { return f.TakesRest })
	}
	return facts
}

func implements[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }

// WritesJSON reports whether the method set of t has MarshalJSON or MarshalJSONTo.
func WritesJSON(t reflect.Type) bool { return factsOf(t).writesJSON }

// Marshals reports whether the method set of t has a method with which encoding/json writes it.
func Marshals(t reflect.Type) bool { return factsOf(t).marshals }

// Unmarshals reports whether the method set of t has a method with which encoding/json reads it.
func Unmarshals(t reflect.Type) bool { return factsOf(t).unmarshals }
