//go:build !owned

package main

import "sync"

type room struct {
	mu      sync.Mutex
	members map[string]*member
}

type member struct {
	name   string
	unread []string
}

func newMember(name string) *member { return &member{name: name} }

func newRoom() *room { return &room{members: map[string]*member{}} }

func (r *room) enter(m *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[m.name] = m
}

func (r *room) leave(m *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.members, m.name)
}

// say reports whether the speaker is a member.
func (r *room) say(speaker *member, text string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range r.members {
		m.unread = append(m.unread, text)
	}
	return r.members[speaker.name] == speaker
}

func (r *room) collect(m *member) (texts []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	texts, m.unread = m.unread, nil
	return texts
}

func (r *room) list() (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name := range r.members {
		names = append(names, name)
	}
	return names
}
