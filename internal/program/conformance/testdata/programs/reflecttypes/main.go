// Types and functions that reflect makes at run time are used by other goroutines.
package main

import (
	"fmt"
	"reflect"

	"corpus/internal/steps"
)

func main() {
	makeType := func() reflect.Type {
		return reflect.StructOf([]reflect.StructField{{Name: "Name", Type: reflect.TypeFor[string]()}})
	}

	var value any

	var same func(string) string
	steps.InTurn(func() {
		value = reflect.New(makeType()).Interface()
		same = reflect.MakeFunc(reflect.TypeOf(same), func(in []reflect.Value) []reflect.Value { return in }).Interface().(func(string) string)
	}, func() {
		reflect.ValueOf(value).Elem().Field(0).SetString(same("made"))
	})
	fmt.Printf("%+v %v\n", value, reflect.TypeOf(value).Elem() == makeType())
}
