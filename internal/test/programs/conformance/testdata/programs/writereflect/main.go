// Package reflect writes fields, slices and maps, and uses channels.
package main

import (
	"fmt"
	"reflect"

	"corpus/internal/steps"
)

type record struct {
	Count int
	Name  string
	List  []int
	Index map[string]int
	Any   any
}

func main() {
	r := &record{List: []int{1, 2, 3}, Index: map[string]int{"a": 1}}
	v, of := reflect.ValueOf(r).Elem(), reflect.ValueOf
	steps.Watch(func() any { return r },
		func() { v.Field(0).SetInt(4) },
		func() { v.Field(1).Set(of("name")) },
		func() { reflect.Copy(v.Field(2), of([]int{7, 8})) },
		func() { reflect.Swapper(r.List)(0, 2) },
		func() { v.Field(2).SetLen(2) },
		func() { v.Field(2).Clear() },
		func() { v.Field(3).SetMapIndex(of("b"), of(2)) },
		func() { v.Field(3).SetMapIndex(of("a"), reflect.Value{}) },
		func() { v.Field(3).Clear() },
		func() { v.Field(4).Set(of(2.5)) },
		v.SetZero,
	)

	c := make(chan int)
	go func() { of(c).Send(of(6)); of(c).Close() }()
	for range 2 {
		fmt.Println(reflect.Select([]reflect.SelectCase{{Dir: reflect.SelectRecv}, {Dir: reflect.SelectRecv, Chan: of(c)}}))
	}
}
