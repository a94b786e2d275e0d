package show

import (
	"strings"
	"testing"
)

func TestText(t *testing.T) {
	for in, want := range map[string]string{
		"größe 100% ✓\n\tnext":  "größe 100% ✓\n\tnext",
		"\x1b[31mred\x1b[0m":    `\u001b[31mred\u001b[0m`,
		"a\rb\x07\x7f":          `a\rb\u0007\u007f`,
		"\u009b31m \u202eabc":   `\u009b31m \u202eabc`,
		"\xff and \uFFFD":       `\xff and ` + "\uFFFD",
		"<b>%s%d</b> \\u001b &": "<b>%s%d</b> \\u001b &",
	} {
		if got := Escape(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
	long := strings.Repeat("step: ", 100) + "the cause"
	if got := OneLine("first\n\n\tsecond\t" + long + "\n"); got != "first; second "+long {
		t.Error(got)
	}
	for in, want := range map[string]string{"a-b/c": "a-b/c", "copy data": "'copy data'", "it's": `'it'\''s'`, "": "''", "$(x)": "'$(x)'"} {
		if got := ShellQuote(in); got != want {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}
