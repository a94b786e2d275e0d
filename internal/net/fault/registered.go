package fault

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Registered is distgear.RegisteredError.
type Registered interface {
	error
	RegisteredName() string
}

// valuePrefix returns the beginning of the entry of a chain that has the value of a registered error.
func valuePrefix(e Registered) string { return "distgear value:" + strconv.Quote(e.RegisteredName()) }

// addValue adds the value of an error to its report. If that is impossible, the message says why: errors.As would
// otherwise fail for no visible reason.
func addValue(w *wire.Error, e Registered) {
	value, err := codec.AppendAny(nil, e)
	if err == nil && len(value) > maxText {
		err = fmt.Errorf("it has %d bytes encoded, %d are allowed", len(value), maxText)
	}
	if err == nil { // a field of an interface type can be encoded, but not decoded
		err = codec.DecodeAny(value, reflect.New(reflect.TypeOf(e)).Interface())
	}

	if err != nil {
		w.Message += fmt.Sprintf(" (errors.As will not find the %T: %s)", e, Clip(err.Error()))
		return
	}
	w.Chain = append(w.Chain, valuePrefix(e)+string(value))
}

// As sets target to the first error of the original tree that has the registered name of the target's type.
func (t *Trace) As(target any) bool {
	p := reflect.ValueOf(target)
	if p.Kind() != reflect.Pointer || p.IsNil() {
		return false
	}

	// The method may have a value receiver, so it must not be called on a nil pointer.
	typ := p.Type().Elem()
	sample := reflect.Zero(typ)
	if typ.Kind() == reflect.Pointer {
		sample = reflect.New(typ.Elem())
	}
	registered, ok := sample.Interface().(Registered)
	if !ok {
		return false
	}

	prefix := valuePrefix(registered)
	for _, entry := range t.Chain {
		if value, ok := strings.CutPrefix(entry, prefix); ok {
			return t.decode([]byte(value), p.Elem(), sample, registered.RegisteredName())
		}
	}
	return false
}

// decode sets target to a value if that fits. An empty value becomes sample, which is not nil.
func (t *Trace) decode(value []byte, target, sample reflect.Value, name string) bool {
	decoded := reflect.New(target.Type())
	change, _ := codec.ReadAny(value, decoded.Interface()) // it is a pointer
	if misfit := change.Misfit(nil); misfit != nil {
		if t.OnMisfit != nil {
			t.OnMisfit(fmt.Errorf("the error %.120s %w", name, misfit))
		}
		return false
	}

	if len(value) == 0 {
		target.Set(sample)
	} else {
		target.Set(decoded.Elem())
	}
	return true
}
