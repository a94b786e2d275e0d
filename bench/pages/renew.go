package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A rowsReport is the output of "bench -json", or several of them merged. A merge passes the rows on as they are.
type rowsReport struct {
	Machine machine
	Options struct{ Quick bool }
	Rows    []json.RawMessage
}

// mergeRows returns the kept report with the rows of a fresh one, and the names of those rows. The
// kept report may be empty. A fresh row replaces its namesake with all sides, since only figures of
// one run can be compared.
func mergeRows(kept, fresh []byte) (merged []byte, names []string, err error) {
	if len(kept) == 0 {
		kept = fresh
	}
	var keptRows, freshRows results
	var report, additions rowsReport
	err = errors.Join(json.Unmarshal(kept, &keptRows), json.Unmarshal(kept, &report),
		json.Unmarshal(fresh, &freshRows), json.Unmarshal(fresh, &additions))
	if err != nil {
		return nil, nil, err
	}

	was, is := &report.Machine, additions.Machine
	switch {
	case additions.Options != report.Options:
		return nil, nil, errQuick
	case is.String() != was.String():
		return nil, nil, fmt.Errorf("the kept rows were measured on %v, and this machine has %v: measure the whole file", was, is)
	}

	// bench reports the disk and the rivals' versions only if a row of that run depends on them.
	was.Fsync, was.RoundTrip = cmp.Or(was.Fsync, is.Fsync), cmp.Or(was.RoundTrip, is.RoundTrip)
	was.Modules = mergeVersions(was.Modules, is.Modules)

	for i, row := range freshRows.Rows {
		names = append(names, row.Name)

		place := slices.IndexFunc(keptRows.Rows, func(b benchRow) bool { return b.Name == row.Name })
		if place < 0 {
			report.Rows = append(report.Rows, additions.Rows[i])
		} else {
			report.Rows[place] = additions.Rows[i]
		}
	}

	merged, err = json.MarshalIndent(report, "", "  ")
	return append(merged, '\n'), names, err
}

// currentCommit returns the commit of the working tree, with a mark if its Go source differs from that.
func currentCommit() (string, error) {
	hash, hashErr := exec.Command("git", "rev-parse", "--short=7", "HEAD").Output()
	changes, statusErr := exec.Command("git", "status", "--porcelain", "--", ":/*.go").Output()
	if err := errors.Join(hashErr, statusErr); err != nil {
		return "", fmt.Errorf("the page names the commit of each figure, so run this in a clone: %w", err)
	}

	commit := strings.TrimSpace(string(hash))
	if len(changes) > 0 {
		commit += "-dirty"
	}
	return commit, nil
}

// recordCommit notes that some rows or files were measured at a commit.
func (m measurement) recordCommit(commit string, names ...string) error {
	commits, err := readPairs(os.DirFS(m.to), commitsFile)
	if err != nil {
		return err
	}
	for _, name := range names {
		commits[name] = commit
	}

	var text bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(commits)) {
		fmt.Fprintln(&text, name, commits[name])
	}
	return os.WriteFile(filepath.Join(m.to, commitsFile), text.Bytes(), 0o644)
}
