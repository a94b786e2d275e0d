package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/gorilla/websocket"
)

// A flaw is what a fake deployment gets wrong on purpose.
type flaw string

const (
	sharesNothing   flaw = "each copy has its own sessions"
	wipesAtShutdown flaw = "SIGTERM deletes the sessions of all"
	losesAtKill     flaw = "a kill loses the sessions"
	failsAtUpgrade  flaw = "the next build does not start"
	repeatsMessages flaw = "each message comes twice"
)

// A fake is three copies in this process, which have the routes of the kinds scs and gorilla.
type fake struct {
	flaw    flaw
	servers [copies]*httptest.Server

	mu        sync.Mutex
	isDown    [copies]bool
	sessions  map[string]int // the copy that made each
	made      int
	kills     [copies]int
	listeners map[*websocket.Conn]int // the copy of each
}

func newFake(t *testing.T, flaw flaw) *fake {
	f := &fake{flaw: flaw, sessions: map[string]int{}, listeners: map[*websocket.Conn]int{}}
	for i := range copies {
		f.servers[i] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { f.serve(i, w, r) }))
		t.Cleanup(f.servers[i].Close)
	}
	return f
}

func (f *fake) serve(i int, w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isDown[i] {
		panic(http.ErrAbortHandler)
	}

	switch r.URL.Path {
	case "/put":
		f.made++
		cookie := fmt.Sprint("session=", f.made)
		f.sessions[cookie] = i
		w.Header().Set("Set-Cookie", cookie)
	case "/get":
		if maker, ok := f.sessions[r.Header.Get("Cookie")]; ok && (maker == i || f.flaw != sharesNothing) {
			io.WriteString(w, "Hello from a session!")
		}
	case "/ws":
		if conn, err := new(websocket.Upgrader).Upgrade(w, r, nil); err == nil {
			f.listeners[conn] = i
			go f.broadcastFrom(conn)
		}
	}
}

func (f *fake) broadcastFrom(speaker *websocket.Conn) {
	defer speaker.Close()
	for {
		_, text, err := speaker.ReadMessage()
		if err != nil {
			return
		}
		if f.flaw == repeatsMessages {
			text = slices.Repeat(text, 2)
		}

		f.mu.Lock()
		maps.DeleteFunc(f.listeners, func(conn *websocket.Conn, _ int) bool { return conn.WriteMessage(websocket.TextMessage, text) != nil })
		f.mu.Unlock()
	}
}

func (f *fake) start(build int, which ...int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if build == 1 && len(which) == 1 && f.flaw == failsAtUpgrade {
		f.flaw = ""
		return io.EOF
	}
	for _, i := range which {
		f.isDown[i] = false
	}
	return nil
}

func (f *fake) stop(signal syscall.Signal, which ...int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, i := range which {
		f.isDown[i] = true
		if signal == syscall.SIGKILL {
			f.kills[i]++
		}
	}
	for conn, i := range f.listeners {
		if f.isDown[i] {
			conn.Close()
		}
	}
	if signal == syscall.SIGTERM && f.flaw == wipesAtShutdown || signal == syscall.SIGKILL && f.flaw == losesAtKill {
		clear(f.sessions)
	}
	return nil
}

// serving makes copy 2 the active one.
func (*fake) serving(int) (int, error) { return 2, nil }

func (f *fake) address(i int) string { return f.servers[i].Listener.Addr().String() }
func (*fake) crashed() error         { return nil }
func (*fake) reset() error           { return nil }
func (*fake) note(string)            {}
func (*fake) servedBy() string       { return "all copies" }

func TestJudge_FindsTheWrongPhases(t *testing.T) {
	for _, c := range []struct {
		kind    string
		flaw    flaw
		wrong   string
		summary string
	}{
		{"scs", "", "", "right"},
		{"scs", sharesNothing, "concurrent sigterm upgrade restart kill", "WRONG"},
		{"scs", wipesAtShutdown, "sigterm upgrade restart", "WRONG"},
		{"scs", failsAtUpgrade, "upgrade", "WRONG"},
		{"scs", losesAtKill, "kill", "right but for kill -9"},
		{"gorilla", "", "", "right"},
		{"gorilla", repeatsMessages, "concurrent sigterm upgrade restart kill", "WRONG"},
	} {
		t.Run(c.kind+" "+string(c.flaw), func(t *testing.T) {
			t.Parallel()
			var report strings.Builder
			j := &judge{deployment: newFake(t, c.flaw), newModel: kinds()[c.kind].newModel, patience: time.Minute, report: &report}

			wrong := j.run(phases(0))
			if strings.Join(wrong, " ") != c.wrong || summarize(wrong) != c.summary {
				t.Errorf("got %s\n%swant %s, with the wrong phases %q", summarize(wrong), &report, c.summary, c.wrong)
			}
		})
	}
}

func TestJudge_AddsKillsOfTheActiveCopy(t *testing.T) {
	f := newFake(t, "")
	var report strings.Builder
	j := &judge{deployment: f, newModel: newSessions, patience: time.Minute, report: &report}

	// Each copy is also killed once alone, and once with all.
	wrong := j.run(phases(20))
	if want := [copies]int{2, 2, 22}; len(wrong) > 0 || f.kills != want {
		t.Errorf("got the kills %v and\n%swant %v, and no wrong phase", f.kills, &report, want)
	}
}

func TestTestRunning_JudgesTheServerAtTheFront(t *testing.T) {
	for flaw, want := range map[flaw]error{"": nil, repeatsMessages: errWrong} {
		t.Setenv("DISTGEAR_FRONT", newFake(t, flaw).address(0))
		var report strings.Builder
		if err := testRunning([]string{"gorilla"}, time.Minute, &report); !errors.Is(err, want) {
			t.Errorf("with the flaw %q: got %v and %s, want %v", flaw, err, &report, want)
		}
	}
}
