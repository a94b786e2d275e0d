// Pointer, slice and array types that reflect derives are the same types in every goroutine.
package main

import (
	"fmt"
	"reflect"

	"corpus/internal/steps"
)

type item struct{ Name string }

func derive() reflect.Type { return reflect.ArrayOf(3, reflect.SliceOf(reflect.TypeFor[**item]())) }

func main() {
	var value any
	var known map[reflect.Type]string
	steps.InTurn(func() {
		value = reflect.New(derive()).Interface()
		known = map[reflect.Type]string{derive(): "known"}
	}, func() {
		last, it := reflect.ValueOf(value).Elem().Index(2), &item{"appended"}
		last.Set(reflect.Append(last, reflect.ValueOf(&it)))
	})
	fmt.Printf("%T %s %v\n", value, known[derive()], reflect.ValueOf(value).Elem().Index(2).Index(0).Elem())
}
