// A type that reflect makes exists in one process only. The program is right, and is refused.
package main

import (
	"fmt"
	"reflect"
)

func main() {
	values := make(chan any)
	go func() {
		values <- reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Name", Type: reflect.TypeFor[string]()}})).Interface()
	}()
	fmt.Println(<-values) // line 14
}
