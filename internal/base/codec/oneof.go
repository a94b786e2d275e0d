package codec

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"sync"
)

// The oneof of a protobuf message is an interface that holds a pointer to a struct of one field, its case. JSON writes
// that struct, but cannot choose a type to read it into. The name of the field does.

// oneofCases has the cases of each oneof that the shape of some type has.
var oneofCases sync.Map // the interface's reflect.Type → []reflect.Type of structs

// noteOneofs records the oneofs of a struct, if it is a protobuf message.
func noteOneofs(t reflect.Type) {
	for f := range t.Fields() {
		if f.Tag.Get("protobuf_oneof") == "" || f.Type.Kind() != reflect.Interface {
			continue
		}

		var cases []reflect.Type
		for _, wrapper := range oneofWrappers(t) {
			if w := reflect.TypeOf(wrapper); w.Implements(f.Type) {
				cases = append(cases, w.Elem())
			}
		}
		if cases != nil {
			oneofCases.Store(f.Type, cases)
		}
	}
}

// oneofWrappers returns a nil pointer to each case of a message's oneofs. It uses reflection, so that programs without
// protobuf do not link it. If a message has another form, the result is nil, and its oneofs are refused.
func oneofWrappers(message reflect.Type) (wrappers []any) {
	defer func() { _ = recover() }()

	info := reflect.New(message).MethodByName("ProtoReflect").Call(nil)[0].MethodByName("Type").Call(nil)[0]
	wrappers, _ = reflect.TypeAssert[[]any](info.Elem().Elem().FieldByName("OneofWrappers"))
	return wrappers
}

// casesOf returns nil unless t is a oneof.
func casesOf(t reflect.Type) []reflect.Type {
	found, _ := oneofCases.Load(t)
	cases, _ := found.([]reflect.Type)
	return cases
}

// unmarshalJSON is json.Unmarshal, except that it reads oneofs. p is a pointer to a ti.typ.
func (ti *typeInfo) unmarshalJSON(data []byte, p any) error {
	if !ti.hasOneofs {
		return json.Unmarshal(data, p)
	}
	return jsonv2.Unmarshal(data, p, optionsWithOneofs)
}

var optionsWithOneofs = jsonv2.JoinOptions(optionsV1, jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(unmarshalOneof)))

func unmarshalOneof(dec *jsontext.Decoder, pointer any) error {
	v := reflect.ValueOf(pointer).Elem()
	if v.Kind() != reflect.Interface || casesOf(v.Type()) == nil || dec.PeekKind() != '{' {
		return errors.ErrUnsupported // encoding/json then proceeds as usual
	}

	object, err := dec.ReadValue()
	if err != nil {
		return err
	}
	members := membersOf(object)
	for _, c := range casesOf(v.Type()) {
		if len(members) == 1 && members[0].name == c.Field(0).Name {
			v.Set(reflect.New(c))
			return jsonv2.Unmarshal(object, v.Interface(), dec.Options())
		}
	}
	return fmt.Errorf("the oneof %s has no case for %.100s", v.Type(), object)
}
