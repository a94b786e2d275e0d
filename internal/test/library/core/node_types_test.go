package core_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
)

// The compiler compiles all methods of a generic type again in each package that reaches the type, even
// through the private fields of another package. For the hub's state machines and NATS's queues that
// takes seconds, in every package that uses a node or a hub: ours and our users'.
func TestPublicTypes_HideGenericTypes(t *testing.T) {
	t.Parallel()
	seen := map[reflect.Type]bool{}

	var visit func(typ reflect.Type, path string)
	visit = func(typ reflect.Type, path string) {
		if seen[typ] {
			return
		}
		seen[typ] = true

		from := typ.PkgPath()
		isLarge := strings.Contains(from, "/internal/machine") || strings.Contains(from, "/nats-server/")
		if isLarge && strings.Contains(typ.Name(), "[") {
			t.Errorf("%s is a %v: put an interface or a function in between", path, typ)
			return
		}

		switch typ.Kind() {
		case reflect.Struct:
			for field := range typ.Fields() {
				visit(field.Type, path+"."+field.Name)
			}
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Chan, reflect.Map:
			visit(typ.Elem(), path)
		default:
		}
	}
	visit(reflect.TypeFor[distgear.Node](), "Node")
	visit(reflect.TypeFor[hub.Hub](), "Hub")
}
