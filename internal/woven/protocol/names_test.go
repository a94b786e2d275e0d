package protocol

import (
	"strings"
	"testing"
)

func TestLabel(t *testing.T) {
	for _, test := range []struct{ name, host, want string }{
		{"gpu", "ip-10-0-0-7", "gpu on ip-10-0-0-7"},
		{"", "box", "box"},
		{"box", "box", "box"},
		{"gpu", "", "gpu"},
		{"a\x1b[2J\n\x00\u009b\u202e\xff", "größe", "a?[2J????? on größe"},
		{strings.Repeat("ö", 51), "box", strings.Repeat("ö", 48) + "... on box"},
	} {
		if got := Label(test.name, test.host); got != test.want {
			t.Errorf("Label(%q, %q) = %q, want %q", test.name, test.host, got, test.want)
		}
	}
}

func TestAddLabel(t *testing.T) {
	labels := map[uint32]string{12: "gpu on box"}
	for text, want := range map[string]string{
		"distgear: process 12 was lost\n":            "distgear: process 12 (gpu on box) was lost\n",
		"distgear: process 3 was lost\n":             "",
		"distgear: process 12 (gpu on box) exited\n": "",
		"distgear: process 12":                       "",
		"distgear: process ids differ":               "",
		"panic: process 12 is mine":                  "",
		"":                                           "",
	} {
		if want == "" {
			want = text
		}
		if got := AddLabel(text, func(process uint32) string { return labels[process] }); got != want {
			t.Errorf("AddLabel(%q) = %q, want %q", text, got, want)
		}
	}
}
