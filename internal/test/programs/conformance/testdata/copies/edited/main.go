// This server prints its data as `distgear state show` would, whatever types that has.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"reflect"
	"sync"
	"time"
)

type server struct {
	mu    sync.Mutex
	data  []data
	known []any // the state knows only the types that a copy has stored
}

type point struct {
	X    int16
	Name string
}

func main() {
	srv := &server{data: make([]data, 1), known: []any{1, "", time.Second, time.Time{}, point{}, &point{}, map[point]bool{{}: true}}}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintf(conn, "%s\n", srv.serve(lines.Text() == "rewrite"))
			}
		}()
	}
}

func (s *server) serve(rewrites bool) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()

	answer, err := json.Marshal(describe(reflect.ValueOf(s.data[0]), rewrites))
	if err != nil {
		log.Fatal(err)
	}
	return answer
}

// describe assigns each entry of each map again if rewrites is set. The hub must take its key for the one that it has.
func describe(v reflect.Value, rewrites bool) any {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map:
		if v.IsNil() {
			return nil
		}
	}

	switch value := v.Interface().(type) {
	case time.Time:
		return value.UTC()
	case []byte:
		if v.Kind() == reflect.Slice {
			return map[string]any{"$base64": value}
		}
	}

	switch v.Kind() {
	case reflect.Pointer:
		return describe(v.Elem(), rewrites)

	case reflect.Interface:
		held := describe(v.Elem(), rewrites)
		if fields, isStruct := held.(map[string]any); isStruct {
			fields["$type"] = v.Elem().Type().String()
		}
		return held

	case reflect.Struct:
		fields := map[string]any{}
		for i := range v.NumField() {
			fields[v.Type().Field(i).Name] = describe(v.Field(i), rewrites)
		}
		return fields

	case reflect.Slice, reflect.Array:
		elements := []any{}
		for i := range v.Len() {
			elements = append(elements, describe(v.Index(i), rewrites))
		}
		return elements

	case reflect.Map:
		named, pairs := map[string]any{}, []any{}
		for _, key := range v.MapKeys() {
			if rewrites {
				v.SetMapIndex(key, v.MapIndex(key))
			}
			element := describe(v.MapIndex(key), rewrites)
			named[fmt.Sprint(key)] = element
			pairs = append(pairs, map[string]any{"key": describe(key, false), "value": element})
		}
		if kind := v.Type().Key().Kind(); kind == reflect.Struct || kind == reflect.Array || kind == reflect.Float64 {
			return pairs
		}
		return named
	}
	return v.Interface()
}
