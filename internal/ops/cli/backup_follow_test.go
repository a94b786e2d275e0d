package cli

import (
	"bytes"
	"strings"
	"testing"

	"github.com/distgear/distgear/hub"
)

func TestNoteOpenWork_SaysWhatIsNotPaused(t *testing.T) {
	for paused, want := range map[string]string{
		hub.RestoredReason: `"mail": 0 running`,
		"by anna":          "paused before, and left so",
		"":                 "NOT paused",
	} {
		var a app
		var notes bytes.Buffer
		a.Errs = &notes
		a.noteOpenWork(hub.BackupInfo{Moment: &hub.MomentInfo{Work: []hub.OpenWork{{Executor: "mail", Paused: paused}}}})
		if !strings.Contains(notes.String(), want) {
			t.Errorf("with the reason %q it prints:\n%s", paused, &notes)
		}
	}
}
