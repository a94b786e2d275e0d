package main

import (
	"fmt"
	"strings"
	"time"
)

// A code stays after its expiry, until settle has reported it.
type code struct {
	release
	timer    *time.Timer // nil for an invitation
	deadline time.Time

	due, expiries int           // how often it must expire by what Stop and Reset have returned, and how often it has
	early         time.Duration // of the latest expiry; negative if that came after the deadline
}

func (s *server) issue(id string, life time.Duration) {
	s.codesMu.Lock()
	defer s.codesMu.Unlock()
	c := &code{deadline: time.Now().Add(life), due: 1}
	c.timer = time.AfterFunc(life, func() { s.expire(id) })
	s.codes[id] = c
}

func (s *server) invite(id string, life time.Duration) {
	s.codesMu.Lock()
	s.codes[id] = &code{deadline: time.Now().Add(life), due: 1}
	s.codesMu.Unlock()

	go func() {
		time.Sleep(life)
		s.expire(id)
	}()
}

func (s *server) expire(id string) {
	s.codesMu.Lock()
	defer s.codesMu.Unlock()
	c := s.codes[id]
	if c == nil {
		s.strays = append(s.strays, id)
		return
	}
	c.expiries++
	springTrap("expiry", id)
	c.early = time.Until(c.deadline)
}

// revoke returns what Stop returns.
func (s *server) revoke(id string) bool {
	s.codesMu.Lock()
	defer s.codesMu.Unlock()
	c := s.codes[id]
	if c == nil || !c.timer.Stop() {
		return false
	}
	c.due--
	return true
}

// renew returns what Reset returns. A code that has expired is valid again.
func (s *server) renew(id string, life time.Duration) bool {
	s.codesMu.Lock()
	defer s.codesMu.Unlock()
	c := s.codes[id]
	if c == nil {
		return false
	}
	c.deadline = time.Now().Add(life)
	if c.timer.Reset(life) {
		return true
	}
	c.due++
	return false
}

// settle removes and returns the codes that are past their deadlines and owe no expiry.
func (s *server) settle() string {
	s.codesMu.Lock()
	defer s.codesMu.Unlock()
	var report strings.Builder
	for id, c := range s.codes {
		if c.expiries >= c.due && time.Now().After(c.deadline) {
			fmt.Fprintf(&report, "%s %d %d %d,", id, c.due, c.expiries, c.early)
			delete(s.codes, id)
		}
	}
	return report.String()
}
