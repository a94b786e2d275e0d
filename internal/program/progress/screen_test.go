package progress

import (
	"bytes"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
)

type fakeTerminal struct {
	bytes.Buffer

	window             size
	isTaken, suspended bool
	guards             int
}

func (f *fakeTerminal) look() (size, bool) { return f.window, !f.isTaken }

func (f *fakeTerminal) guard() (wasReleased func() bool, dismiss func(), err error) {
	f.guards++
	f.suspended = false
	return func() bool { return f.suspended }, func() { f.guards-- }, nil
}

func oneLine() Snapshot { return Snapshot{Machines: []status.Machine{{Name: "a"}}} }

func TestScreen_FollowsTheTerminal(t *testing.T) {
	const (
		room   = "^D^[A"
		draw24 = "^7^[1;23r^[m^[24;1H^[2KCPU  a gone^8"
		draw30 = "^7^[1;29r^[m^[30;1H^[2KCPU  a gone^8"
		erase  = "^7^[m^[30;1H^[2K^8^7^[r^8"
	)
	f := &fakeTerminal{}
	s := &Screen{terminal: f, closed: make(chan struct{})}

	for _, step := range []struct {
		name   string
		change func()
		want   string
		guards int
	}{
		{"too small", func() { f.window = size{5, 80} }, "", 0},
		{"first", func() { f.window.rows = 24 }, room + draw24, 1},
		{"second", func() {}, draw24, 1},
		{"resized", func() { f.window.rows = 30 }, releaseAnywhere + room + draw30, 1},
		{"raw mode", func() { f.isTaken = true }, erase, 0},
		{"line mode", func() { f.isTaken = false }, room + draw30, 1},
		{"Ctrl-Z and fg", func() { f.suspended = true }, room + draw30, 1},
		{"Ctrl-Z and bg", func() { f.suspended, f.isTaken = true, true }, "", 0},
		{"fg", func() { f.isTaken = false }, room + draw30, 1},
		{"closed", s.Close, erase, 0},
		{"closed again", s.Close, "", 0},
	} {
		f.Reset()
		step.change()
		s.Show(oneLine())
		if f.String() != strings.ReplaceAll(step.want, "^", "\x1b") || f.guards != step.guards {
			t.Fatalf("%s: %q with %d guards", step.name, f.String(), f.guards)
		}
	}
}
