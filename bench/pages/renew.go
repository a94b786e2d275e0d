package main

import (
	"bytes"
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

// A rowsReport is the output of "bench -json". A merge passes its parts on as they are.
type rowsReport struct {
	Machine, Options json.RawMessage
	Took             string
	Rows             []json.RawMessage
}

// renewRows measures the rows whose names match an expression, and merges them into the kept rows.
func (m measurement) renewRows(expression, commit string) error {
	path := filepath.Join(m.to, rowsFile)
	kept, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	// After a failed trial, bench prints its report all the same, and the page shows the failure.
	var fresh bytes.Buffer
	runErr := m.execute(m.rowsStep("-run", expression), &fresh)
	if fresh.Len() == 0 {
		return runErr
	}

	merged, names, err := mergeRows(kept, fresh.Bytes())
	if err == nil {
		err = os.WriteFile(path, merged, 0o644)
	}
	if err == nil {
		err = m.recordCommit(commit, names...)
	}
	return errors.Join(runErr, err)
}

// mergeRows returns the kept report with the rows of a fresh one, and the names of those rows. A
// fresh row replaces its namesake with all sides, since only figures of one run can be compared.
func mergeRows(kept, fresh []byte) (merged []byte, names []string, err error) {
	var keptRows, freshRows results
	var report, additions rowsReport
	err = errors.Join(json.Unmarshal(kept, &keptRows), json.Unmarshal(kept, &report),
		json.Unmarshal(fresh, &freshRows), json.Unmarshal(fresh, &additions))
	if err != nil {
		return nil, nil, err
	}

	was, is := keptRows.Machine, freshRows.Machine
	switch {
	case freshRows.Options.Quick:
		return nil, nil, errQuick
	case is.CPU != was.CPU || is.Cores != was.Cores:
		return nil, nil, fmt.Errorf("the page describes one machine, %s with %d cores, and this is %s with %d: measure everything",
			was.CPU, was.Cores, is.CPU, is.Cores)
	}

	for i, row := range freshRows.Rows {
		if row.Name == realSummaryRow {
			continue // it covers only the programs of this run
		}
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
