package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"slices"
	"sync"
)

// appendJSON appends the result of json.Marshal, except that it does not call the AppendText of a type that cannot
// read that text; see hasText. p is a pointer to a ti.typ.
func (ti *typeInfo) appendJSON(dst []byte, p any) ([]byte, error) {
	options := optionsV1
	if ti.risks.loneAppendText {
		options = optionsWithoutAppendText
	}

	out := bufferHeaders.Get().(*bytes.Buffer)
	*out = *bytes.NewBuffer(dst)
	err := jsonv2.MarshalWrite(out, p, options)
	dst, *out = out.Bytes(), bytes.Buffer{}
	bufferHeaders.Put(out)
	return dst, err
}

// bufferHeaders saves appendJSON an allocation. The buffers have no memory of their own.
var bufferHeaders = sync.Pool{New: func() any { return new(bytes.Buffer) }}

var (
	optionsV1                = json.DefaultOptionsV1()
	optionsWithoutAppendText = jsonv2.JoinOptions(optionsV1, jsonv2.WithMarshalers(loneAppendTextMarshaler))
)

var loneAppendTextMarshaler = jsonv2.MarshalToFunc(func(enc *jsontext.Encoder, pointer encoding.TextAppender) error {
	v := reflect.ValueOf(pointer).Elem()
	if hasText(v.Type()) {
		return errors.ErrUnsupported // encoding/json then proceeds as usual
	}

	bare := withoutMethods(v.Type())
	if bare == nil {
		return errors.New("it has AppendText, but no UnmarshalText that could read the text")
	}
	return jsonv2.MarshalEncode(enc, v.Convert(bare).Interface())
})

// withoutMethods returns a type without methods that JSON writes as it would write t, or nil if there is none.
func withoutMethods(t reflect.Type) reflect.Type {
	switch k := t.Kind(); {
	case k == reflect.Bool:
		return reflect.TypeFor[bool]()
	case k >= reflect.Int && k <= reflect.Int64:
		return reflect.TypeFor[int64]()
	case k >= reflect.Uint && k <= reflect.Uintptr:
		return reflect.TypeFor[uint64]()
	case k == reflect.Float32:
		return reflect.TypeFor[float32]()
	case k == reflect.Float64:
		return reflect.TypeFor[float64]()
	case k == reflect.String:
		return reflect.TypeFor[string]()
	case k == reflect.Slice:
		return reflect.SliceOf(t.Elem())
	case k == reflect.Array:
		return reflect.ArrayOf(t.Len(), t.Elem())
	case k == reflect.Map:
		return reflect.MapOf(t.Key(), t.Elem())
	case k == reflect.Struct:
		// An embedded field would bring its own methods.
		if fields := slices.Collect(t.Fields()); !slices.ContainsFunc(fields, func(f reflect.StructField) bool { return f.Anonymous }) {
			return reflect.StructOf(fields)
		}
	}
	return nil
}
