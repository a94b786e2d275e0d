package durable

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine/runlog"
)

func TestNotesInOrder(t *testing.T) {
	var (
		stuck      = runlog.Note{At: 20, Verb: "stuck", Text: "keep"}
		lateOrigin = runlog.Note{At: 30, Verb: "fork", By: "anna", Text: "of order-1, from keep"}
		origin     = runlog.Note{At: 10, Verb: "fork", By: "anna", Text: "of order-1, from keep"}
		terminated = runlog.Note{At: 40, Verb: "terminate", Text: "of no use"}
		forked     = runlog.Note{At: 50, Verb: "fork", Text: "as order-3, from keep"}
	)

	for name, c := range map[string]struct{ stored, want []runlog.Note }{
		"a fork that was stuck at once": {[]runlog.Note{stuck, lateOrigin, terminated, forked}, []runlog.Note{origin, stuck, terminated, forked}},
		"an original":                   {[]runlog.Note{stuck, terminated, forked}, []runlog.Note{stuck, terminated, forked}},
	} {
		if got := NotesInOrder(&runlog.View{Started: 10, Notes: c.stored}); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
