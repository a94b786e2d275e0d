package woven

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestFiles_HasEveryOrdinaryPackageWithoutItsTests(t *testing.T) {
	names, err := filepath.Glob("[a-z]*/*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("found %v, %v", names, err)
	}

	files := Files()
	for _, name := range names {
		_, embedded := files[placeOfCopy(filepath.ToSlash(name))]
		if want := !strings.HasSuffix(name, "_test.go"); embedded != want {
			t.Errorf("%s: embedded is %t, want %t; see the list in source.go", name, embedded, want)
		}
	}
}
