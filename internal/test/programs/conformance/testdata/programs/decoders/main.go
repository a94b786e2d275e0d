// Decoders fill a shared value; gob knows a type that main registered.
package main

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"strings"

	"corpus/internal/steps"
)

type point struct{ X, Y int32 }

type document struct {
	Title  string
	Points []point
	Extra  any
}

func main() {
	gob.Register(point{})
	var stream bytes.Buffer

	var d document

	var err error
	steps.Watch(func() any { return []any{d, err} },
		func() { err = json.Unmarshal([]byte(`{"Title":"json","Points":[{"X":1}],"Extra":{"k":[1,null]}}`), &d) },
		func() { err = json.Unmarshal([]byte(`{"Title":1}`), &d); err = fmt.Errorf("%T", err) },
		func() { err = gob.NewEncoder(&stream).Encode(document{"gob", []point{{2, 3}}, point{4, 5}}) },
		func() { err = gob.NewDecoder(&stream).Decode(&d) },
		func() {
			err = binary.Read(strings.NewReader("\x00\x00\x00\x06\x00\x00\x00\x07"), binary.BigEndian, d.Points)
		},
		func() { _, err = fmt.Sscan("scanned 8", &d.Title, &d.Points[0].Y) },
	)
}
