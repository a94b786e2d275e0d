package catalogue

import (
	"strings"
	"testing"
)

func TestConflict_OfAMissingDuty(t *testing.T) {
	for name, want := range map[string]string{
		"main.chat.listen.defer-leave func(); dg0 string":  "",
		"a.com/go-b.f.after-_ func()":                      "",
		"main.f.from-Read_0a1b2c3d[go.shape.int] func()":   "",
		"main.f.timer-remove.since func()":                 "",
		"main.(*room).leave-fm-deferred func(string)":      "",
		"main.(*set[int]).remove-fm-deferred func(int)":    "",
		"main.f.timer-remove func(); code string":          "would never fire. Keep the old statement until they have fired, and then list main.f.timer-remove in dropped:",
		"main.f.go-run func(); main.(*room).run-fm func()": "would not be started again",
		"main.(*room).leave-fm func(string)":               "the function",
		"main.(*room).after-fm func()":                     "the function",
		"main.(*room).timer-fm func()":                     "the function",
		"main.(*room).timer-fm-deferred func()":            "",
		"a.com/b.defer-c/d.since func()":                   "the function",
	} {
		if got := (Fact{Subject: Function, Name: name}).Conflict("", false); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
