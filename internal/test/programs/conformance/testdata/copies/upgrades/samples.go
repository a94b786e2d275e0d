package main

// This file has the values of the command "keep", which no field announces.

import (
	"fmt"
	"hash/maphash"

	"example.com/lru"
)

type position point

func sample(name string) any {
	switch name {
	case "inlined":
		return joined(
			calling(func() string { return "a" }), calling(func() string { return "b" }),
			printing("c"), printing("d"), naming(point{x: 1}), naming((*item)(nil)),
		)
	case "twins":
		return joined(twin(true), twin(false))
	case "converted":
		return (*position)(&new(item).at)
	case "untyped":
		return printer(&new(item).at)
	case "rows":
		return make([]row, 2)
	case "seed":
		return maphash.MakeSeed()
	case "cache":
		return &lru.Cache{Size: 3}
	case "error":
		return errClosed
	case "literal":
		return farewell(name)
	case "welcome":
		return welcome(name)
	case "receipt":
		return newReceipt()
	}
	return nil
}

func joined(parts ...func() string) func() string {
	return func() (text string) {
		for _, part := range parts {
			text += part() + ";"
		}
		return text
	}
}

// Go inlines these three, and would fit the code of each literal to the argument of that call.
func calling(f func() string) func() string { return func() string { return f() } }
func printing(text string) func() string    { return func() string { return fmt.Sprint(text) } }
func naming(s fmt.Stringer) func() string   { return func() string { return s.String() } }

// twin has two literals with the same text and different meanings.
func twin(isLeft bool) func() string {
	if isLeft {
		const side = "left"
		return func() string { return side }
	}
	const side = "right"
	return func() string { return side }
}

func welcome(name string) func() string { return func() string { return "welcome " + name } }

type receipt struct{ number string }

func (r *receipt) String() string { return r.number }

var lastReceipt *receipt
