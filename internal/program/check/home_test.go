package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

func TestHome_AdviceNamesEveryGoStatementOnTheWay(t *testing.T) {
	const text = `-- main.go --
package main
import "syscall"
func replace() { syscall.Exec("next", nil, nil) }
func parent() {
	go func() { replace() }()
}
func main() {
	go parent()
	go println()
	replace()
}
`
	for home, want := range map[string][]string{
		"":                    {"list main.go:5, main.go:8 in the setting home"},
		"main.go:5":           {"list main.go:8 in the setting home"},
		"main.go:5 main.go:8": nil,
	} {
		findings, err := checkArchive(t, txtar.Parse([]byte(text)), Options{Home: strings.Fields(home)})
		var got []string
		for _, f := range findings {
			if f.Code == "exec" {
				got = append(got, f.Do)
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("home %q: got %q, %v; want %q", home, got, err, want)
		}
	}
}
