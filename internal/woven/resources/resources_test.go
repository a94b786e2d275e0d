package resources

import (
	"go/token"
	"strings"
	"testing"
)

func TestOfType(t *testing.T) {
	for name, want := range map[string]Row{
		"os.Process":     {Anchor: "a child process", Immovable: true, Finding: "a child process"},
		"net.Listener":   {Finding: Socket, Field: Handler},
		"sync.Mutex":     {Field: Value},
		"sync.Once":      {},
		"main.Process":   {},
		"example.com/os": {},
		"":               {},
	} {
		if got := OfType(name); got != want {
			t.Errorf("%q has the row %+v, want %+v", name, got, want)
		}
	}
}

func TestOfPackage(t *testing.T) {
	for path, want := range map[string]Row{"math/big": {Field: Value}, "log/slog": {NoSettings: true}, "math": {}, "": {}} {
		if got := OfPackage(path); got != want {
			t.Errorf("%q has the row %+v, want %+v", path, got, want)
		}
	}
}

func TestTable_EachEntryHasAReader(t *testing.T) {
	seen := map[string]bool{}
	for _, row := range table {
		switch {
		case seen[row.name]:
			t.Errorf("%s has a second row, which no lookup finds", row.name)
		case row.Row == Row{}:
			t.Errorf("%s has an empty row", row.name)
		case row.Immovable && row.Anchor == "":
			t.Errorf("%s is immovable, and no message can say what it is", row.name)
		case strings.HasSuffix(row.name, allTypes) && (row.Row != Row{Field: row.Field, NoSettings: row.NoSettings} || row.Field == Handler):
			t.Errorf("%s has a column that is read only for single types", row.name)
		}
		seen[row.name] = true
	}
}

// A type that the source can name, and that keeps a goroutine at home, must not surprise the user of check.
func TestTable_CheckReportsTheAnchorsOfTheRuntime(t *testing.T) {
	for _, row := range table {
		dot := strings.LastIndex(row.name, ".")
		isPublic := token.IsExported(row.name[dot+1:]) && !strings.HasPrefix(row.name, "internal/")
		isKnownGap := row.name == "reflect.MapIter" // it seldom outlives its loop
		if isPublic && row.Anchor != "" && (row.Finding == "") != isKnownGap {
			t.Errorf("%s has the anchor %q and the finding %q", row.name, row.Anchor, row.Finding)
		}
	}
}
