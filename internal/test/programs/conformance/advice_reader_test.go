//go:build linux && (amd64 || arm64)

package conformance

// This file reads advice as a user would, and edits distgear.yaml accordingly.

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/config/settings"
)

// chooseAlternative returns the clause of an advice that has a phrase.
func chooseAlternative(t *testing.T, advice, phrase string) string {
	t.Helper()
	alternatives := regexp.MustCompile(`; |\n`).Split(advice, -1)
	i := slices.IndexFunc(alternatives, func(clause string) bool { return strings.Contains(clause, phrase) })
	if i < 0 {
		t.Fatalf("no advice with %q in: %s", phrase, advice)
	}
	return alternatives[i]
}

// configKeys is the content of a distgear.yaml.
type configKeys map[string][]string

// parseKeys reads "roots: a b; own: c".
func parseKeys(text string) configKeys {
	keys := configKeys{}
	for line := range strings.SplitSeq(text, "; ") {
		key, entries, _ := strings.Cut(line, ": ")
		keys.add(key, strings.Fields(entries)...)
		if key == "inherit" { // an entry has several words
			keys[key] = strings.Split(entries, ", ")
		}
	}
	return keys
}

func (k configKeys) add(key string, entries ...string) {
	for _, entry := range entries {
		if !slices.Contains(k[key], entry) {
			k[key] = append(k[key], entry)
		}
	}
}

func (k configKeys) addAll(other configKeys) {
	for key, entries := range other {
		k.add(key, entries...)
	}
}

func (k configKeys) remove(key, entry string) {
	if k[key] = slices.DeleteFunc(k[key], func(listed string) bool { return listed == entry }); len(k[key]) == 0 {
		delete(k, key)
	}
}

// follow makes the changes that a clause names in full.
func (k configKeys) follow(clause string) {
	const name = `[\w/]+\.[\w.:/]*\w`
	listing := regexp.MustCompile(`(?:list|add) (` + name + `(?:, ` + name + `)*) (?:in|to) (?:the setting )?(\w+)` +
		`:?(?: in distgear.yaml)?(?:,? and (not )?in (\w+))?`)

	for _, m := range listing.FindAllStringSubmatch(clause, -1) {
		entries, key, isNegated, secondKey := strings.Split(m[1], ", "), m[2], m[3] != "", m[4]
		k.add(key, entries...)
		if isNegated {
			k.remove(secondKey, entries[0])
		} else if secondKey != "" {
			k.add(secondKey, entries...)
		}
	}
	for _, m := range regexp.MustCompile(`take (`+name+`) out of (\w+)`).FindAllStringSubmatch(clause, -1) {
		k.remove(m[2], m[1])
	}
	if m := regexp.MustCompile(`add "(.*)" to inherit`).FindStringSubmatch(clause); m != nil {
		k.add("inherit", strings.Split(m[1], `" and "`)...)
	}
	if m := regexp.MustCompile(`replace "(.*)" with "(.*)" in inherit`).FindStringSubmatch(clause); m != nil {
		k.remove("inherit", m[1])
		k.add("inherit", m[2])
	}
	for _, m := range regexp.MustCompile(`set (active|shutdown|accept): ([\w.:-]*\w)`).FindAllStringSubmatch(clause, -1) {
		k.add(m[1], m[2])
	}
	for _, m := range regexp.MustCompile(`with -(\w+) (`+name+`)`).FindAllStringSubmatch(clause, -1) {
		k.add(m[1], m[2])
	}
}

func (k configKeys) String() string {
	var text strings.Builder
	for _, key := range slices.Sorted(maps.Keys(k)) {
		fmt.Fprintf(&text, "%s: %s\n", key, strings.Join(k[key], ", "))
	}
	return text.String()
}

// write writes the file into a folder, and returns what DistGear reads from it.
func (k configKeys) write(t *testing.T, dir string) settings.Settings {
	file := filepath.Join(dir, "distgear.yaml")
	must(t, os.WriteFile(file, []byte(k.String()), 0o600))
	s, err := settings.OfFile(file)
	must(t, err)
	return s
}
