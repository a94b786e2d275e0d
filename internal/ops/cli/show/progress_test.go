package show

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/record"
)

func TestStepLine_Progress(t *testing.T) {
	plain := func(text, _ string) string { return text }
	for progress, want := range map[string]string{
		`{"row":7}`:                          `progress {"row":7}`,
		"\"a\u202eb\"":                       `progress "a\u202eb"`,
		`"` + strings.Repeat("ä", 200) + `"`: "ää…",
	} {
		if line := StepLine(record.Step{Name: "load", State: "running", Progress: []byte(progress)}, 4, time.Time{}, plain); !strings.HasSuffix(line, want) {
			t.Errorf("%s\nwant …%s", line, want)
		}
	}
}
