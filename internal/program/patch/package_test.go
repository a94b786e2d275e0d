package patch

import (
	"go/build"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const clause = "package p\n"

func TestApply(t *testing.T) {
	for _, test := range []struct {
		name           string
		edits          []Edit
		files, changed map[string]string
	}{
		{
			"only changed files of the target", []Edit{Wrap("f")},
			map[string]string{"a.go": "func g()", "a_test.go": "func f()", "f_darwin.go": "func f()", "f_linux.go": "func f()"},
			map[string]string{"f_linux.go": "func fNative()"},
		},
		{
			"edits use the original names and keep their order",
			[]Edit{Wrap("f"), Redirect("f", "g", "h"), BeforeCall("f", "g", "c()"), AtStart("f", "a()"), AtStart("f", "b()")},
			map[string]string{"p.go": "func f() { g() }"},
			map[string]string{"p.go": "func fNative() { a(); b(); c(); h() }"},
		},
		{
			"unknown syntax is kept", []Edit{Wrap("f")},
			map[string]string{"p.go": "func f() {}\nfunc g() { h()? }"},
			map[string]string{"p.go": "func fNative() {}\nfunc g() { h()? }"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got, err := apply(t, test.files, test.edits...); err != nil || !maps.Equal(got, test.changed) {
				t.Errorf("got %q, %v; want %q", got, err, test.changed)
			}
		})
	}
}

// apply edits a package for Linux, to which the functions added and T.Added are going to be added.
// Files are given and returned without their package clause.
func apply(t *testing.T, files map[string]string, edits ...Edit) (map[string]string, error) {
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(clause+text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	target := build.Default
	target.GOOS = "linux"
	added := map[string][]byte{"added.go": []byte(clause + "func added()\nfunc (T) Added() {}"), "added.s": []byte("RET")}
	changed, err := Apply(&target, dir, added, edits...)

	texts := map[string]string{}
	for name, text := range changed {
		texts[name] = strings.TrimPrefix(string(text), clause)
	}
	return texts, err
}
