package servers

import (
	"os"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

func TestGuess_Fits(t *testing.T) {
	for name, want := range map[string]bool{
		"token": true, "apiToken": true, "user_tokens": true, "tokenizer": false, // a word
		"dbpassword": true, "JWT_KEY": true, "key": false, // any part
	} {
		if got := nameOfSecretValue.fits(name); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestGuesses_AreAllInTheReference(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/findings.md")
	if err != nil {
		t.Fatal(err)
	}
	for g, words := range guesses {
		listed := "`" + strings.Join(strings.Fields(strings.ReplaceAll(words, "~", "")), "`, `") + "`"
		if words == "" || !strings.Contains(string(page), listed) {
			t.Errorf("the page lacks the words of guess %d: %s", g, listed)
		}
	}
}

func TestGuesses_AreMarked(t *testing.T) {
	const text = `-- go.mod --
module example
go 1.25
require kit v0.0.0
replace kit => ./kit
-- kit/go.mod --
module kit
go 1.25
-- kit/kit.go --
package kit
import "net"
type Conn struct{ inner net.Conn }
func Serve(handle func(*Conn)) {
	listener, _ := net.Listen("tcp", ":0")
	for { conn, _ := listener.Accept(); go handle(&Conn{conn}) }
}
func Decode(into any) {}
-- main.go --
package main
import ("kit"; "sync")
type server struct {
	mu        sync.Mutex
	passwords map[int]string
	visits    int
	started   bool
	clients   map[*kit.Conn]bool
}
func main() {
	s := &server{}
	s.started = true
	kit.Serve(func(c *kit.Conn) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.visits++
		s.passwords[s.visits], s.clients[c] = "", s.started
		kit.Decode(&other)
		for other := range s.clients { delete(s.clients, other) }
	})
}
var other []int
`
	s, err := NewServer(loadArchive(t, txtar.Parse([]byte(text))))
	if err != nil {
		t.Fatal(err)
	}
	plan := s.Plan(nil)

	guessed := map[string]string{}
	for _, choices := range [][]Choice{plan.Roots, plan.Own, plan.Hidden, {{"active", plan.WhyOneActive[0]}}} {
		for _, choice := range choices {
			_, name, _ := strings.Cut(choice.Why, "(guessed from the name ")
			guessed[choice.Name] = strings.TrimSuffix(name, ")")
		}
	}
	for entry, want := range map[string]string{
		"main.main.s": "", "main.other": "Decode", "main.server.started": "started", "main.server.passwords": "passwords", "active": "kit.Conn",
	} {
		if got, ok := guessed[entry]; !ok || got != want {
			t.Errorf("%s: listed %t, guessed from %q; want %q", entry, ok, got, want)
		}
	}
}
