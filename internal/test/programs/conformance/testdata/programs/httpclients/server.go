package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"sync"
)

// A site counts the requests for each address.
type site struct {
	mu       sync.Mutex
	requests map[string]int
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.requests[r.URL.RequestURI()]++
	s.mu.Unlock()

	control := http.NewResponseController(w)
	switch r.URL.Path {
	case "/hello":
		fmt.Fprint(w, "hello ", r.Proto, " ", r.Header.Get("Signature"))
	case "/empty":
		w.WriteHeader(http.StatusNoContent)
	case "/login":
		http.SetCookie(w, &http.Cookie{Name: "user", Value: "ann"})
		http.Redirect(w, r, "/whoami?"+r.URL.RawQuery, http.StatusTemporaryRedirect)
	case "/whoami":
		fmt.Fprint(w, r.Header.Get("Cookie"), " ", string(must(io.ReadAll(r.Body))))
	case "/sum":
		fmt.Fprint(w, checksum(r.Body), " ", r.ContentLength, " ", r.Trailer.Get("End"))
	case "/medium":
		w.Write(largeText[:300<<10])
	case "/large":
		w.Header().Set("Trailer", "End")
		w.Write(largeText)
		w.Header().Set("End", "that is all")
	case "/echo":
		control.EnableFullDuplex()
		for buffer := make([]byte, 32<<10); ; {
			control.Flush()
			n, err := r.Body.Read(buffer)
			if w.Write(buffer[:n]); err != nil {
				return
			}
		}
	case "/endless":
		fmt.Fprint(w, "begun")
		control.Flush()
		<-r.Context().Done()
	}
}

var largeText = bytes.Repeat([]byte("more than two chunks "), 55_000)

func checksum(r io.Reader) uint32 {
	hash := crc32.NewIEEE()
	must(io.Copy(hash, r))
	return hash.Sum32()
}
