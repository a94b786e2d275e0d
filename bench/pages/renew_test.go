package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const keptRows = `{"Machine": {"CPU": "A", "Cores": 2, "Fsync": "1 ms"}, "Options": {"N": 1}, "Rows": [
	{"Name": "call", "What": "old", "Lines": [{"Verdict": "pass"}]},
	{"Name": "real-a", "What": "old"},
	{"Name": "paged", "What": "old"}]}`

func TestMergeRows(t *testing.T) {
	merged, names, err := mergeRows([]byte(keptRows), []byte(`{"Machine": {"CPU": "A", "Cores": 2, "Modules": {"etcd": "v3"}}, "Options": {"N": 3}, "Rows": [
		{"Name": "real-a", "What": "new"}, {"Name": "real-b", "What": "new"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"real-a", "real-b"}; !slices.Equal(names, want) {
		t.Errorf("the renewed rows are %q; want %q", names, want)
	}

	var r results
	if err := json.Unmarshal(merged, &r); err != nil {
		t.Fatal(err)
	}
	var rows []string
	for _, row := range r.Rows {
		rows = append(rows, row.Name+" "+row.What)
	}
	if want := []string{"call old", "real-a new", "paged old", "real-b new"}; !slices.Equal(rows, want) {
		t.Errorf("the merged rows are %q; want %q", rows, want)
	}
	if r.Machine.Fsync != "1 ms" || r.Machine.Modules["etcd"] != "v3" || !strings.Contains(string(merged), `"Verdict": "pass"`) {
		t.Errorf("the merge has lost a part of a report:\n%s", merged)
	}
}

func TestMergeRows_IntoNothing(t *testing.T) {
	merged, names, err := mergeRows(nil, []byte(keptRows))
	if err != nil || len(names) != 3 || strings.Count(string(merged), `"old"`) != 3 {
		t.Errorf("got the rows %q and %v:\n%s", names, err, merged)
	}
}

func TestMergeRows_Refuses(t *testing.T) {
	for fresh, want := range map[string]string{
		`{"Machine": {"CPU": "B", "Cores": 2}}`:                             "measure the whole file",
		`{"Machine": {"CPU": "A", "Cores": 8}}`:                             "measure the whole file",
		`{"Machine": {"CPU": "A", "Cores": 2}, "Options": {"Quick": true}}`: "-quick",
		`{"Machine": `: "JSON",
	} {
		if _, _, err := mergeRows([]byte(keptRows), []byte(fresh)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v; want an error with %q", fresh, err, want)
		}
	}
}

func TestRecordCommit_KeepsOtherRows(t *testing.T) {
	m := measurement{to: t.TempDir()}
	if err := m.recordCommit("1111111", "real-a", "call"); err != nil {
		t.Fatal(err)
	}
	if err := m.recordCommit("2222222", "real-a"); err != nil {
		t.Fatal(err)
	}

	got, err := os.ReadFile(filepath.Join(m.to, commitsFile))
	if want := "call 1111111\nreal-a 2222222\n"; err != nil || string(got) != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
