package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPagesAreCurrent(t *testing.T) {
	const root = "../.."
	for _, s := range []suite{figuresSuite(), seriesSuite()} {
		pages, err := s.renderPages("../results", root)
		if err != nil {
			t.Fatal(err)
		}

		for name, want := range pages {
			got, err := os.ReadFile(filepath.Join(root, name))
			if err != nil {
				t.Fatal(err)
			}
			if string(got) != want {
				t.Errorf("%s is not what its template and bench/results give: edit the template, and run `go run ./pages -from results` in bench/", name)
			}
			if strings.Contains(want, "commit unknown") {
				t.Errorf("%s shows a row that %s lacks: measure it with `go run ./pages -rows NAME` in bench/", name, commitsFile)
			}
		}
	}
}

// TestReadme_HasFiveRounds: the README says that its figures are medians of five rounds.
func TestReadme_HasFiveRounds(t *testing.T) {
	r, err := readResults(os.DirFS("../results"))
	if err != nil {
		t.Fatal(err)
	}

	readme := figuresSuite()
	readme.parts = slices.DeleteFunc(readme.parts, func(p part) bool { return p.page != "README.md" })
	for row, sides := range mustNeed(t, readme) {
		for _, side := range sides {
			if q, err := r.rowFigure(row, "", side); err != nil || len(q.rounds) < 5 {
				t.Errorf("the side %s of %s has %d rounds (%v): run make figures", side, row, len(q.rounds), err)
			}
		}
	}
}

func mustNeed(t *testing.T, s suite) needs {
	t.Helper()
	needed, err := s.needs()
	if err != nil || len(needed) == 0 {
		t.Fatalf("the templates need %v, %v", needed, err)
	}
	return needed
}

// TestNeeds_DoNotDependOnResults: what the templates look up without results is all that they show with them.
func TestNeeds_DoNotDependOnResults(t *testing.T) {
	for _, s := range []suite{figuresSuite(), seriesSuite()} {
		r, err := readResults(os.DirFS(filepath.Join("../results", s.dir)))
		if err != nil {
			t.Fatal(err)
		}

		for _, p := range s.parts {
			_, shown, err := p.render(r)
			if needed := mustNeed(t, suite{parts: []part{p}}); err != nil || !maps.EqualFunc(shown, needed, slices.Equal) {
				t.Errorf("%s shows %v, %v, but needs %v", p.template, shown, err, needed)
			}
		}
	}
}

func TestSteps(t *testing.T) {
	_, needed, err := render(&results{}, "sample", `{{row "a" "" "" "etcd"}}{{row "b" "" "" "etcd"}}{{figure "c" ""}}
		{{row "cloud-a" "" "" "redis"}}{{batchSpeedUp "a"}}{{printed "model.txt"}}`, false)
	if err != nil {
		t.Fatal(err)
	}

	const (
		batch = ". -batch -json -n 5 -sides distgear,go-one -run ^(batch-a)$"
		cloud = ". -cloud -json -n 5 -sides distgear,redis -run ^(cloud-a)$"
		alone = ". -json -n 5 -sides distgear -run ^(c)$"
		etcd  = ". -json -n 5 -sides distgear,etcd -run ^(a|b)$"
		model = "./machines -run model"
	)
	for _, c := range []struct {
		rows, file string
		quick      bool
		want       []string
	}{
		{want: []string{batch, cloud, alone, etcd, model}},
		{quick: true, want: []string{cloud, alone, etcd, model}},
		{rows: "^c", want: []string{cloud, alone}},
		{file: rowsFile, want: []string{alone, etcd}},
		{file: modelFile, want: []string{model}},
		{file: growthFile},
		{rows: "absent"},
	} {
		steps, err := measurement{suite: figuresSuite(), rounds: 5, rows: c.rows, file: c.file, quick: c.quick}.steps(needed)
		var got []string
		for _, s := range steps {
			got = append(got, strings.Join(s.args, " "))
		}
		if !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}
