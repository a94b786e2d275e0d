package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

func TestSurvival(t *testing.T) {
	archive, err := txtar.ParseFile("testdata/survival.txtar")
	if err != nil {
		t.Fatal(err)
	}
	findings, err := checkArchive(t, archive, Options{Repeat: []string{"main.repeated"}})
	if err != nil {
		t.Fatal(err)
	}

	verdicts := map[int]string{}
	var texts []string
	for _, f := range findings {
		if f.Kind == Travels {
			verdicts[f.Line] = string(f.Survival.Verdict)
			for _, reason := range f.Survival.Reasons {
				verdicts[f.Line] += " " + reason.Code
				texts = append(texts, reason.What)
			}
		}
	}

	for i, line := range strings.Split(string(archive.Files[len(archive.Files)-1].Data), "\n") {
		if _, want, _ := strings.Cut(line, " // "); verdicts[i+1] != want {
			t.Errorf("got %q for %s", verdicts[i+1], line)
		}
	}
	if !slices.Contains(texts, "would not survive while it uses a socket: net.Dial in lib.Client.Fetch (lib.go:7), by way of main.go:23") {
		t.Errorf("no reason leads from the user's code into the library: %q", texts)
	}
}
