// A function that reflect makes travels. A type that it makes keeps its goroutine at home.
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
	value := reflect.New(makeType()).Interface()

	var same func(string) string
	steps.InTurn(func() {
		same = reflect.MakeFunc(reflect.TypeOf(same), func(in []reflect.Value) []reflect.Value { return in }).Interface().(func(string) string)
	})

	done := make(chan bool)
	go func() {
		reflect.ValueOf(value).Elem().Field(0).SetString(same("made"))
		done <- true
	}()
	<-done
	fmt.Printf("%+v %v\n", value, reflect.TypeOf(value).Elem() == makeType())
}
