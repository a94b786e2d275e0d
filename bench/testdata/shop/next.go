package main

// This file and the edits in buildNextShop make the next release of examples/unchanged/shop.

import (
	"bytes"
	"fmt"
	"net/http"
	"strconv"
)

func (s *server) addRoutes() {
	http.HandleFunc("POST /import/{first}/{count}", s.importSessions)
	http.HandleFunc("GET /profile", s.withSession(showProfile))
}

// importSessions makes sessions whose IDs are numbers. Each has a profile of 1 KiB that repeats its number.
func (s *server) importSessions(_ http.ResponseWriter, r *http.Request) {
	first, _ := strconv.Atoi(r.PathValue("first"))
	count, _ := strconv.Atoi(r.PathValue("count"))

	s.sessionsMu.Lock()
	defer s.sessionsMu.Unlock()
	for i := first; i < first+count; i++ {
		s.sessions[strconv.Itoa(i)] = &session{cart: map[string]int{}, profile: bytes.Repeat(fmt.Appendf(nil, "%08d", i), 128)}
	}
}

func showProfile(customer *session, _ *http.Request) (any, error) {
	customer.mu.RLock()
	defer customer.mu.RUnlock()
	return fmt.Sprintf("%d %s", customer.additions, customer.profile), nil
}
