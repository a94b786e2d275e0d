package deps

import (
	"go/parser"
	"go/token"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestPolicyRules checks that each rule rejects a violation for its own reason, and allows its exceptions.
func TestPolicyRules(t *testing.T) {
	importOurs := func(pkg string) string { return "import " + strconv.Quote(path.Join(module, pkg)) }

	for _, tc := range []struct {
		name, file, code string
		want             string // part of the error; empty if the file is allowed
	}{
		{"lower layer", "internal/node/new/x.go", importOurs("internal/ledger"), ""},
		{"same layer", "internal/node/new/x.go", importOurs("internal/node/runs"), ""},
		{"higher layer", "internal/net/new/x.go", importOurs("internal/ledger"), "ledger is above layer net"},
		{"higher layer in a test", "internal/net/new/x_test.go", importOurs("internal/ledger"), ""},
		{"root from below", "internal/node/new/x.go", importOurs("."), "library is above layer node"},
		{"build tools in the root", "x.go", importOurs("internal/program/launch"), "program is above layer library"},
		{"unknown layer", "internal/network/x.go", "", "in no layer"},
		{"unknown layer with only tests", "internal/new/x_test.go", "", "in no layer"},
		{"unknown public package", "new/x.go", "", "in no layer"},

		{"sibling", "executor/x.go", importOurs("shared"), "only the features that it uses"},
		{"sibling of a derived feature", "space/x.go", importOurs("executor"), "only on shared objects"},
		{"basis of a derived feature", "space/x.go", importOurs("shared"), ""},
		{"blackboard", "blackboard/x.go", importOurs("internal/ledger"), "built from the public API"},
		{"gateway", "gateway/x.go", importOurs("internal/program/launch"), "build tools"},
		{"command line", "internal/ops/cli/x.go", importOurs("internal/node/runs"), "through its gateway"},
		{"log", "internal/ledger/replica/x.go", importOurs("internal/ledger/fsm"), "opaque"},

		{"testkit in the product", "hub/x.go", importOurs("internal/test/testkit"), "test support"},
		{"fake in the product", "hub/x.go", importOurs("internal/machine/table/tabletest"), "test support"},
		{"testkit in geartest", "geartest/x.go", importOurs("internal/test/testkit"), ""},
		{"suite in geartest", "geartest/x.go", importOurs("internal/test/compat"), "own suites"},

		{"example", "examples/new/x.go", importOurs("shared"), ""},
		{"internals in an example", "examples/new/x.go", importOurs("internal/ledger"), "only the public API"},
		{"internals in an example's test", "examples/new/x_test.go", importOurs("internal/ledger"), "only the public API"},
		{"geartest in an example", "examples/new/x.go", importOurs("geartest"), "test support"},
		{"testkit in an example's test", "examples/new/x_test.go", importOurs("internal/test/testkit"), ""},
		{"unchanged program", "examples/unchanged/new/x.go", importOurs("."), "nothing from DistGear"},

		{"cgo", "hub/x.go", `import "C"`, "without cgo"},
		{"plugin", "hub/x_test.go", `import "plugin"`, "without cgo"},
		{"unknown module", "hub/x_test.go", `import "example.com/new"`, "no entry"},
		{"unknown module in bench", "bench/x.go", `import "example.com/new"`, ""},
		{"NATS", "hub/x.go", `import "github.com/nats-io/nats.go/jetstream"`, "hides NATS"},
		{"NATS in broker", "internal/net/broker/x.go", `import "github.com/nats-io/nats.go"`, ""},
		{"NATS in a test", "hub/x_test.go", `import "github.com/nats-io/nats.go"`, ""},
		{"SQL driver in a test", "outbox/x_test.go", `import "github.com/lib/pq"`, "their own SQL driver"},
		{"module for a package's tests", "internal/ops/release/x.go", `import "go.yaml.in/yaml/v4"`, "one layer"},

		{"pure with I/O", "internal/machine/new/x.go", `import "os"`, "uses package os"},
		{"pure with an impure package", "internal/machine/x.go", importOurs("internal/base/disk"), "uses package internal/base/disk"},
		{"pure with a goroutine", "record/x.go", "func f() { go f() }", "uses a goroutine"},
		{"pure with a channel", "record/x.go", "var c chan int", "uses channels"},
		{"pure with the clock", "record/x.go", `import clock "time"; var t = clock.Now()`, "uses clock.Now"},
		{"pure with randomness", "record/x.go", `import "math/rand/v2"; var n = rand.Int()`, "uses rand.Int"},
		{"pure with a duration", "record/x.go", `import "time"; var d time.Duration`, ""},
		{"test of a pure package", "record/x_test.go", `import "os"`, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tr := &tree{fset: token.NewFileSet(), packages: load(t).packages}
			parsed, err := parser.ParseFile(tr.fset, tc.file, "package x; "+tc.code, 0)
			if err != nil {
				t.Fatal(err)
			}

			f := &file{path: tc.file, test: strings.HasSuffix(tc.file, "_test.go"), ast: parsed}
			err = tr.checkPolicy(path.Dir(tc.file), f)
			switch {
			case tc.want == "":
				if err != nil {
					t.Errorf("got %v, want no error", err)
				}
			case err == nil || !strings.Contains(err.Error(), tc.want):
				t.Errorf("got %v, want an error with %q", err, tc.want)
			}
		})
	}
}

// TestPolicyPatterns checks that each pattern matches a package. Otherwise, moving a package would
// silently release it from its rules.
func TestPolicyPatterns(t *testing.T) {
	sets := []packageSet{purePackages, exemptFromPurity, mayReachWovenSource}
	for _, l := range layers {
		sets = append(sets, l.packages)
	}
	for _, r := range restrictions {
		sets = append(sets, r.from, r.deny, r.except)
	}
	for _, r := range moduleRules {
		sets = append(sets, r.users, r.tests)
	}

	packages := slices.Collect(maps.Keys(load(t).packages))
	for _, set := range sets {
		for pattern := range strings.FieldsSeq(string(set)) {
			if !slices.ContainsFunc(packages, packageSet(pattern).contains) {
				t.Errorf("the policy names %s, which matches no package", pattern)
			}
		}
	}
}
