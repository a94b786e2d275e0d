//go:build owned

package main

// A room has no lock: its goroutine owns the members.
type room struct {
	entries, exits chan *member
	messages       chan message
	listings       chan chan []string
	members        map[string]*member
}

type member struct {
	name  string
	inbox chan string
}

// A slow client misses messages.
func newMember(name string) *member { return &member{name, make(chan string, 16)} }

type message struct {
	speaker  *member
	text     string
	isMember chan bool
}

func newRoom() *room {
	r := &room{
		entries: make(chan *member), exits: make(chan *member), messages: make(chan message), listings: make(chan chan []string),
		members: map[string]*member{},
	}
	go r.run()
	return r
}

func (r *room) run() {
	for {
		select {
		case m := <-r.entries:
			r.members[m.name] = m
		case m := <-r.exits:
			delete(r.members, m.name)
			close(m.inbox)
		case said := <-r.messages:
			for _, m := range r.members {
				select {
				case m.inbox <- said.text:
				default:
				}
			}
			said.isMember <- r.members[said.speaker.name] == said.speaker
		case reply := <-r.listings:
			var names []string
			for name := range r.members {
				names = append(names, name)
			}
			reply <- names
		}
	}
}

func (r *room) enter(m *member) { r.entries <- m }

func (r *room) leave(m *member) { r.exits <- m }

// say reports whether the speaker is a member.
func (r *room) say(speaker *member, text string) bool {
	said := message{speaker, text, make(chan bool)}
	r.messages <- said
	return <-said.isMember
}

func (*room) collect(m *member) (texts []string) {
	for len(m.inbox) > 0 {
		texts = append(texts, <-m.inbox)
	}
	return texts
}

func (r *room) list() []string {
	reply := make(chan []string)
	r.listings <- reply
	return <-reply
}
