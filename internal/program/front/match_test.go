package front

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// parseListeners reads entries such as "80/1/7": a port, the functions, and the goroutine. A final "+" means late.
// A leading "L" means loopback, and a leading "?" that the kernel has chosen the port.
func parseListeners(text string) (list []protocol.Listener) {
	for entry := range strings.FieldsSeq(text) {
		l, port := protocol.Listener{IsLate: strings.HasSuffix(entry, "+")}, 0
		_, _ = fmt.Sscanf(strings.TrimLeft(entry, "L?"), "%d/%d/%d", &port, &l.Functions, &l.Goroutine) // the goroutine is optional
		l.Address = fmt.Sprint("[::]:", port)
		switch entry[0] {
		case 'L':
			l.Address = fmt.Sprint("127.0.0.1:", port)
		case '?':
			l.Requested = "tcp :0 7"
		}
		list = append(list, l)
	}
	return list
}

func TestFindCounterpart(t *testing.T) {
	for _, c := range []struct {
		name, theirs, ours string
		want               []int
	}{
		{"the same ports in another build", "80/1 90/2", "90/3 80/4", []int{1, 0}},
		{"other ports on one machine", "81/1 91/2", "92/2 82/1", []int{1, 0}},
		{"one listener each", "81/1", "82/2", []int{0}},
		{"a loop", "81/1 71/1", "72/1 82/1", []int{0, 1}},
		{"a loop that starts goroutines", "81/1/5 91/1/6", "92/1/6 82/1/5", []int{1, 0}},
		{"a listener that only the new build has", "81/1 91/2", "82/1", []int{0, -1}},
		{"one that is opened after the join", "81/1", "82/1 92/1+", []int{0}},
		{"another build on other ports", "81/1 91/2", "82/3 92/4", []int{-1, -1}},
		{"a new port with the functions of an old one", "80/1 443/2", "80/1 6060/2", []int{0, -1}},
		{"a port of the kernel's choice beside the same ports", "80/1 ?40001/2", "80/1 ?40002/2", []int{0, 1}},
		{"a public port with the functions of a private one", "81/1 443/2", "82/1 L6060/2", []int{0, -1}},
		{"one listener each, on other interfaces", "81/1", "L82/1", []int{0}},
		{"loops of different lengths", "81/1 91/1", "72/1 82/1 92/1", []int{-1, -1}},
	} {
		theirs, ours := parseListeners(c.theirs), parseListeners(c.ours)
		var got []int
		for i := range theirs {
			got = append(got, findCounterpart(theirs, i, ours))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
