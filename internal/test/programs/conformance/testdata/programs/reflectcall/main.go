// What reflect.Value.Call returns can be used by any goroutine, even if it is too large for registers.
package main

import (
	"reflect"

	"corpus/internal/steps"
)

type address struct{ Name, Street, Town, Region, Country string }

func lookUp(name string) (address, [3]int, error) {
	return address{name, "High Street", "Leeds", "Yorkshire", "England"}, [3]int{1, 2, len(name)}, nil
}

func main() {
	var results []any
	call := func(name string) func() {
		return func() {
			results = nil
			for _, v := range reflect.ValueOf(lookUp).Call([]reflect.Value{reflect.ValueOf(name)}) {
				results = append(results, v.Interface())
			}
		}
	}
	steps.Watch(func() any { return results }, call("Ann"), call("Bert"), call("Clara"))
}
