package deps

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// A packageSet is a list of patterns, separated by spaces. A pattern is a directory of this module
// ("." is the root) or an import path. As in the go command, "x/..." matches x and all packages below it.
type packageSet string

func (s packageSet) contains(pkg string) bool {
	for pattern := range strings.FieldsSeq(string(s)) {
		dir, recursive := strings.CutSuffix(pattern, "/...")
		if pkg == dir || (recursive && strings.HasPrefix(pkg, dir+"/")) {
			return true
		}
	}
	return false
}

// A layer is a group of packages that, outside tests, import only each other and lower layers.
type layer struct {
	name     string
	packages packageSet
}

// layers lists the layers from the lowest to the highest. docs/internals/architecture.md describes them.
var layers = []layer{
	{"base", "internal/base/... " + publicData},
	{"woven", "internal/woven/..."},
	{"machine", "internal/machine/..."},
	{"net", "internal/net/..."},
	{"config", "internal/config/..."},
	{"ledger", "internal/ledger/..."},
	{"hub", "internal/hub/... hub"},
	{"node", "internal/node/..."},
	{"library", ". " + libraryFeatures},
	{"program", "internal/program/..."},
	{"ops", "internal/ops/... gateway metrics/... analyzer cmd/..."},
	{"test", "internal/test/... geartest/..."},
	{"examples", "examples/..."},
}

const (
	// publicData is in the lowest layer so that internal packages can produce the values that users read.
	publicData = "cluster record audit"

	// libraryFeatures are the public packages that build on the root package.
	libraryFeatures = "shared executor schedule space lifecycle outbox blackboard tracing"
)

// layerOf returns the index of a package's layer, or -1 if it has none.
func layerOf(pkg string) int {
	return slices.IndexFunc(layers, func(l layer) bool { return l.packages.contains(pkg) })
}

// restrictions lists imports that the order of the layers would allow, but that only tests may have.
var restrictions = []struct {
	from, deny, except packageSet
	reason             string
}{
	{
		from: "shared executor schedule tracing", deny: libraryFeatures,
		reason: "a program links only the features that it uses",
	},
	{
		from: "space lifecycle outbox blackboard", deny: libraryFeatures, except: "shared space",
		reason: "these features build only on shared objects and spaces",
	},
	{
		from: "blackboard", deny: "internal/...", except: "internal/base/codec internal/node/nodeapi", // to ask whether the node is leaving
		reason: "blackboards are built from the public API, so hubs need no support for them",
	},
	{
		from: "gateway metrics/...", deny: "internal/program/... internal/ops/cli/...",
		reason: "a user's program does not link the build tools or the command line",
	},
	{
		from: "geartest/...", deny: "internal/program/... internal/ops/cli/...",
		except: "internal/program/determinism internal/program/check/handlers internal/program/check/source internal/program/check/finding",
		reason: "a user's tests link the analyzer of durable handlers, and no other build tool",
	},
	{
		from: "geartest/...", deny: "internal/test/...", except: "internal/test/testkit",
		reason: "a user's tests do not link DistGear's own suites",
	},
	{
		from: "internal/ops/cli/...", deny: "internal/node/...", except: "internal/node/nodeapi", // to mark its own node as short-lived
		reason: "the command line operates a cluster through its gateway",
	},
	{
		from: "internal/ledger/replica", deny: "internal/ledger/... internal/machine/...",
		reason: "the log treats its entries as opaque",
	},
	{
		from: "internal/ledger/work", deny: "internal/ledger/...", except: "internal/ledger/proto",
		reason: "an executor sees the rest of the ledger only through its interface Ledger",
	},
}

// A moduleRule says which packages may import a third-party module.
type moduleRule struct {
	imports packageSet
	users   packageSet // may import it in any file
	tests   packageSet // may import it in test files
	anyTest bool       // every test file may import it
	reason  string
}

// moduleRules has a rule for each third-party module. docs/adr/dependencies.md says why each is needed.
var moduleRules = []moduleRule{
	{
		imports: "github.com/nats-io/nats-server/v2/... github.com/nats-io/nats.go/...",
		users:   "internal/net/broker internal/test/testkit/testnats internal/test/testkit/testcluster", anyTest: true,
		reason: "package broker hides NATS from the rest of the product",
	},
	{
		imports: "github.com/minio/highwayhash", users: "internal/net/broker",
		reason: "it is the checksum in the files of NATS",
	},
	{
		imports: "go.etcd.io/bbolt/...", users: "internal/base/disk",
		reason: "package disk hides the storage engine",
	},
	{
		imports: "github.com/netresearch/go-cron", users: "internal/base/cron",
		reason: "package cron defines what a schedule means",
	},
	{
		imports: "go.yaml.in/yaml/v4", users: "internal/config/...", tests: "internal/ops/release",
		reason: "configuration files are parsed in one layer",
	},
	{
		imports: compressor, users: "internal/machine/archive internal/hub/ship internal/hub/continuous", tests: "internal/test/... hub",
		reason: "compression is part of the formats of archives and shipped files",
	},
	{
		imports: "github.com/klauspost/compress/s2", tests: "hub",
		reason: "a test searches the Raft logs of NATS, which are compressed with it",
	},
	{
		imports: "github.com/minio/minio-go/v7/...", users: s3Store + " internal/test/testkit/tests3",
		reason: "a user's program does not link an S3 client",
	},
	{
		imports: "github.com/shirou/gopsutil/v4/...", users: "hub internal/net/membership internal/ops/scrape",
		reason: "only hubs, load reports and metrics measure the host",
	},
	{
		imports: "github.com/prometheus/client_golang/...", users: "metrics/collector",
		reason: "a program links the Prometheus client only by importing package collector",
	},
	{
		imports: "go.opentelemetry.io/otel/...", users: "tracing",
		reason: "a program links OpenTelemetry only by importing package tracing",
	},
	{
		imports: "github.com/spf13/cobra github.com/spf13/pflag charm.land/bubbletea/v2 charm.land/lipgloss/v2/...",
		users:   "internal/ops/cli/...",
		reason:  "a user's program does not link the libraries of the command line",
	},
	{
		imports: "github.com/charmbracelet/x/term", users: "executor internal/program/progress internal/ops/cli/...",
		reason: "only progress displays and the command line use the terminal",
	},
	{
		imports: "golang.org/x/sys/unix", users: "internal/program/progress internal/program/front",
		reason: "package syscall suffices, except for controlling the terminal and for asking how a socket has ended",
	},
	{
		imports: analysisTools + "/go/analysis/... " + analysisTools + "/go/cfg",
		users:   "internal/program/determinism internal/program/check/handlers internal/ops/cli",
		reason:  "a user's program does not link the analyzer",
	},
	{
		imports: "go.uber.org/goleak github.com/anishathalye/porcupine github.com/rogpeppe/go-internal/...",
		users:   "geartest/...", anyTest: true,
		reason: "it is a library for tests",
	},
	{
		imports: "github.com/jackc/pgx/v5/... github.com/lib/pq modernc.org/sqlite",
		tests:   "internal/test/library/sql/drivers/...",
		reason:  "programs choose their own SQL driver",
	},
	{
		imports: "gorm.io/... github.com/jmoiron/sqlx github.com/uptrace/bun/...",
		tests:   "internal/test/library/sql/drivers/orms",
		reason:  "programs choose their own SQL library",
	},
}

// own reports whether a directory belongs to a separate module to which the policy does not apply.
func own(pkg string) bool {
	return packageSet("bench/... tools/...").contains(pkg)
}

// supportsTests reports whether a package exists only for tests. Outside the test layer, the name of
// such a package ends in "test", as in net/http/httptest.
func supportsTests(pkg string) bool {
	return packageSet("internal/test/... geartest/...").contains(pkg) || strings.HasSuffix(pkg, "test")
}

// TestImports checks every file of the repository against the import policy.
func TestImports(t *testing.T) {
	tr := load(t)
	tr.each(func(pkg string, f *file) {
		if err := tr.checkPolicy(pkg, f); err != nil {
			t.Error(err)
		}
	})
}

// checkPolicy returns all violations of the policy in one file of pkg.
func (t *tree) checkPolicy(pkg string, f *file) error {
	if own(pkg) {
		return nil
	}
	if layerOf(pkg) < 0 {
		return fmt.Errorf("%s is in no layer: see docs/internals/architecture.md#layers", f.path)
	}

	var violations []error
	for _, imported := range f.imports() {
		if err := t.checkImport(pkg, imported, f.test); err != nil {
			violations = append(violations, fmt.Errorf("%s may not import %s: %w", f.path, imported, err))
		}
	}
	if isPure(pkg) && !f.test {
		violations = append(violations, t.checkPure(f))
	}
	return errors.Join(violations...)
}

// checkImport returns the reason why pkg may not import a package, or nil if it may.
func (t *tree) checkImport(pkg, imported string, inTest bool) error {
	switch {
	case imported == "C" || imported == "plugin":
		return errors.New("the product must build without cgo")
	case std(imported, t):
		return nil
	case t.packages[imported] == nil:
		return checkModuleImport(pkg, imported, inTest)
	case strings.HasPrefix(pkg, "examples/"):
		return checkExampleImport(pkg, imported, inTest)
	case inTest:
		// A test may exercise its package through higher layers. The compiler rejects cycles.
		return nil
	default:
		return checkLayerImport(pkg, imported)
	}
}

var errTestSupport = errors.New("only tests may import test support")

func checkLayerImport(pkg, imported string) error {
	if supportsTests(imported) && !supportsTests(pkg) {
		return errTestSupport
	}
	if from, to := layerOf(pkg), layerOf(imported); to > from {
		return fmt.Errorf("layer %s is above layer %s", layers[to].name, layers[from].name)
	}

	for _, r := range restrictions {
		denied := r.deny.contains(imported) && !r.except.contains(imported)
		if denied && r.from.contains(pkg) {
			return errors.New(r.reason)
		}
	}
	return nil
}

func checkExampleImport(pkg, imported string, inTest bool) error {
	if supportsTests(imported) {
		// The tests of examples are part of DistGear's suite, and share its helpers.
		if inTest {
			return nil
		}
		return errTestSupport
	}
	if strings.HasPrefix(pkg, "examples/unchanged/") {
		return errors.New("an unchanged program imports nothing from DistGear")
	}
	if strings.HasPrefix(imported, "internal/") {
		return errors.New("examples use only the public API, so that users can copy them")
	}
	return nil
}

func checkModuleImport(pkg, imported string, inTest bool) error {
	i := slices.IndexFunc(moduleRules, func(r moduleRule) bool { return r.imports.contains(imported) })
	if i < 0 {
		return errors.New("its module has no entry in moduleRules")
	}

	rule := moduleRules[i]
	if rule.users.contains(pkg) {
		return nil
	}
	if inTest && (rule.anyTest || rule.tests.contains(pkg)) {
		return nil
	}
	return errors.New(rule.reason)
}
