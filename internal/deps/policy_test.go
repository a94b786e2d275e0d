package deps

import (
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A room is one line of the import policy.
type room struct {
	path string // folder; a final /... means each package below it
	pure bool   // no clock, no goroutine, no I/O: of the standard library only what pureStd lists, and nothing of ours that is not pure
	may  string // what else it may import: folders of ours ("." is the root, a final /... what is below), modules by path
}

const (
	nats   = "github.com/nats-io/nats-server/v2 github.com/nats-io/nats.go"
	screen = "charm.land/bubbletea/v2 charm.land/lipgloss/v2 github.com/charmbracelet/colorprofile github.com/charmbracelet/x/term github.com/charmbracelet/x/ansi"
)

// policy is the picture of docs/architecture.md as a table, from the bottom up: imports point down only. A package that is not here fails the test: add its
// row, and think about the arrow. Packages of one level that users import (shared, executor, schedule) do not import each other; gateway shows them all.
var policy = []room{
	// Values and texts.
	{path: "internal/span", pure: true},
	{path: "internal/binenc", pure: true},
	{path: "internal/ids", pure: true},
	{path: "internal/address"},
	{path: "internal/userjson"},
	{path: "internal/codec", may: "internal/userjson github.com/segmentio/encoding"},
	{path: "internal/cron", may: "github.com/netresearch/go-cron"},
	{path: "cluster", pure: true},
	{path: "record", pure: true, may: "cluster"},
	{path: "audit", may: "record"},

	// The pure state machines of what is shared.
	{path: "internal/machine", pure: true, may: "internal/binenc"},
	{path: "internal/machine/transcript"}, // for tests
	{path: "internal/machine/taskqueue", pure: true, may: "internal/binenc internal/machine"},
	{path: "internal/machine/runlog", pure: true, may: "internal/binenc internal/machine internal/machine/taskqueue"},
	{path: "internal/objects/lockcache", pure: true, may: "internal/machine"},
	{path: "internal/membership/members", pure: true},

	// NATS, and commands between nodes over it.
	{path: "internal/transport/wire", pure: true, may: "internal/binenc"},
	{path: "internal/broker", may: "internal/address internal/transport/wire " + nats}, // the only one that knows NATS
	{path: "internal/runner"},
	{path: "internal/transport", may: "internal/transport/wire internal/broker internal/runner internal/codec"},
	{path: "internal/fault", may: "cluster internal/span internal/codec internal/transport/wire"},
	{path: "internal/membership", may: "cluster internal/fault internal/broker internal/transport internal/transport/wire internal/runner internal/codec internal/membership/members github.com/shirou/gopsutil/v4"},

	// The ledger.
	{path: "internal/ledger/proto", pure: true, may: "internal/binenc internal/machine internal/machine/taskqueue"},
	{path: "internal/ledger/fsm", pure: true, may: "internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/membership/members"},
	{path: "internal/ledger/replica", may: "internal/broker"},
	{path: "internal/ledger", may: "internal/broker internal/cron internal/fault internal/ledger/fsm internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/runner"},
	{path: "hub", may: "internal/address internal/broker internal/ledger internal/ledger/proto internal/ledger/fsm internal/ledger/replica internal/machine internal/machine/taskqueue internal/membership internal/membership/members internal/runner internal/transport internal/transport/wire"},
	{path: "internal/nodeapi", may: "internal/fault internal/ledger internal/membership/members internal/runner internal/transport internal/transport/wire"},

	// Runs of events, and tasks of executors.
	{path: "internal/runs/plan", pure: true},
	{path: "internal/runs/journal", pure: true, may: "internal/binenc internal/transport/wire"},
	{path: "internal/runs/durable", may: "audit record internal/broker internal/cron internal/fault internal/ids internal/ledger internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/membership/members internal/nodeapi internal/runner " +
		"internal/runs/journal internal/span internal/transport/wire"},
	{path: "internal/runs", may: "audit cluster record internal/codec internal/fault internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/membership internal/runner internal/runs/plan internal/runs/journal internal/runs/durable internal/span internal/transport internal/transport/wire"},
	{path: "internal/tasks", may: "internal/broker internal/cron internal/fault internal/ledger internal/ledger/proto internal/machine internal/machine/taskqueue internal/membership/members internal/nodeapi internal/runner internal/span internal/transport internal/transport/wire"},

	// The root, and what users import beside it.
	{path: ".", may: "cluster hub record internal/address internal/broker internal/codec internal/fault internal/ledger internal/membership internal/membership/members internal/nodeapi internal/runner internal/runs internal/runs/plan internal/runs/journal internal/runs/durable " +
		"internal/span internal/transport internal/transport/wire internal/userjson go.yaml.in/yaml/v4"},
	{path: "internal/objects", may: "internal/codec internal/fault internal/ledger internal/ledger/proto internal/machine internal/nodeapi internal/objects/lockcache"},
	{path: "shared", may: ". cluster internal/codec internal/ledger internal/ledger/proto internal/machine internal/objects internal/objects/lockcache internal/tasks"},
	{path: "executor", may: ". cluster internal/codec internal/ids internal/machine internal/machine/taskqueue internal/nodeapi internal/span internal/tasks internal/transport/wire github.com/charmbracelet/x/term"},
	{path: "schedule", may: ". record internal/codec internal/ledger/proto internal/runs/durable"},
	{path: "lifecycle", may: ". cluster record shared internal/ledger/proto internal/runs/durable"},

	// What shows and operates them.
	{path: "internal/schedules", may: ". executor schedule"},
	{path: "gateway", may: ". audit cluster record executor lifecycle schedule shared internal/address internal/schedules internal/span internal/userjson"},
	{path: "internal/cli", may: ". cluster record executor gateway lifecycle schedule shared internal/address internal/cli/... internal/schedules internal/span internal/userjson github.com/spf13/cobra github.com/spf13/pflag " + screen},
	{path: "internal/cli/...", may: ". cluster record gateway internal/cli/... github.com/spf13/cobra github.com/spf13/pflag " + screen},
	{path: "cmd/distgear", may: "internal/cli"},
	{path: "examples/...", may: ". schedule shared executor cluster record gateway examples/..."},

	// Tests, and what they are written with.
	{path: "internal/testport"},
	{path: "internal/testlength"},
	{path: "geartest", may: ". hub cluster internal/testport go.uber.org/goleak"},
	{path: "geartest/replay", may: ". record internal/machine internal/machine/taskqueue internal/machine/runlog internal/runner internal/runs/durable internal/runs/journal"},
	{path: "geartest/crash", may: ". cluster record internal/codec internal/machine internal/machine/taskqueue internal/machine/runlog internal/runner internal/runs internal/runs/durable internal/runs/journal internal/transport/wire"},
	{path: "geartest/history", may: ". github.com/anishathalye/porcupine"},
	{path: "internal/deps"},
	{path: "internal/compat", may: ". executor record schedule shared"},
}

// instruments is what test files may import besides what their room may: geartest, and what tests of the rooms above and beside are written with.
const instruments = "cluster record internal/machine/transcript internal/testlength internal/testport geartest geartest/history go.uber.org/goleak github.com/rogpeppe/go-internal github.com/anishathalye/porcupine internal/broker " + nats

// pureStd is the part of the standard library that pure packages are written with. time is for Duration and Time; what reads the clock is refused below.
var pureStd = strings.Fields("bytes cmp encoding/binary encoding/hex encoding/json errors fmt hash/fnv hash/maphash iter maps math math/bits math/rand/v2 " +
	"reflect slices sort strconv strings time unicode unicode/utf8")

// impure are functions of pureStd that look at the world.
var impure = map[string][]string{
	"time":         strings.Fields("Now Since Until After AfterFunc Tick NewTimer NewTicker Sleep Local LoadLocation"),
	"math/rand/v2": strings.Fields("Int IntN Int64 Int64N Int32 Int32N Uint32 Uint32N Uint64 Uint64N UintN N Float64 Float32 Perm Shuffle NormFloat64 ExpFloat64"),
	"fmt":          strings.Fields("Print Printf Println Scan Scanf Scanln"),
}

func (r room) holds(pkg string) bool { return covers(r.path, pkg) }

// covers reports whether an entry of the table means p: itself, what is below it if it ends in /..., or a package of that module.
func covers(entry, p string) bool {
	if below, ok := strings.CutSuffix(entry, "/..."); ok {
		return strings.HasPrefix(p, below+"/")
	}
	return entry == p || strings.Contains(strings.SplitN(entry, "/", 2)[0], ".") && entry != "." && strings.HasPrefix(p, entry+"/")
}

func allowed(list, p string) bool {
	return slices.ContainsFunc(strings.Fields(list), func(e string) bool { return covers(e, p) })
}

func roomOf(pkg string) (room, bool) {
	i := slices.IndexFunc(policy, func(r room) bool { return r.holds(pkg) })
	if i < 0 {
		return room{}, false
	}
	return policy[i], true
}

func TestImports(t *testing.T) {
	tr := load(t)
	tr.each(func(pkg string, f *file) {
		if own(pkg) {
			return
		}
		r, ok := roomOf(pkg)
		if !ok {
			t.Errorf("%s: package %s is not in the import policy (internal/deps/policy_test.go)", f.path, pkg)
			return
		}
		for _, imp := range f.imports() {
			switch {
			case imp == "C" || imp == "plugin":
				t.Errorf("%s imports %s", f.path, imp)
			case f.test && (imp == pkg || std(imp, tr) || allowed(r.may, imp) || allowed(instruments, imp)):
			case f.test && tr.packages[imp] != nil && above(imp, pkg):
				// An external test may look at its room through the rooms above it; Go itself refuses a cycle.
			case !f.test && r.pure && std(imp, tr) && !slices.Contains(pureStd, imp):
				t.Errorf("%s: a pure package imports %s", f.path, imp)
			case !f.test && std(imp, tr):
			case !f.test && allowed(r.may, imp) && (!r.pure || pureRoom(imp)):
			default:
				t.Errorf("%s: package %s may not import %s", f.path, pkg, imp)
			}
		}
		if r.pure && !f.test {
			checkPure(t, tr, f)
		}
	})
}

// own reports whether a folder belongs to a module of its own, which may import what it likes: bench holds rivals, tools the tools.
func own(pkg string) bool {
	first, _, _ := strings.Cut(pkg, "/")
	return first == "bench" || first == "tools"
}

func pureRoom(pkg string) bool { r, ok := roomOf(pkg); return ok && r.pure }

// above reports whether a comes later in the policy than b.
func above(a, b string) bool {
	index := func(p string) int { return slices.IndexFunc(policy, func(r room) bool { return r.holds(p) }) }
	return index(a) > index(b)
}

// checkPure refuses goroutines, channels and functions that look at the clock or at shared randomness.
func checkPure(t *testing.T, tr *tree, f *file) {
	t.Helper()
	names := map[string]string{} // name of the import in the file → path
	for _, spec := range f.ast.Imports {
		p, _ := strconv.Unquote(spec.Path.Value)
		name := p[strings.LastIndex(p, "/")+1:]
		if p == "math/rand/v2" {
			name = "rand"
		}
		if spec.Name != nil {
			name = spec.Name.Name
		}
		names[name] = p
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		at := func(what string) { t.Errorf("%s: a pure package uses %s", tr.fset.Position(n.Pos()), what) }
		switch n := n.(type) {
		case *ast.GoStmt:
			at("a goroutine")
		case *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
			at("channels")
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && slices.Contains(impure[names[x.Name]], n.Sel.Name) {
				at(x.Name + "." + n.Sel.Name)
			}
		}
		return true
	})
}

// TestPolicyTable checks the table itself: each arrow points to a line above it, or to a package of its own room.
func TestPolicyTable(t *testing.T) {
	seen := map[string]bool{}
	for i, r := range policy {
		if seen[r.path] {
			t.Errorf("%s is there twice", r.path)
		}
		seen[r.path] = true
		for _, e := range strings.Fields(r.may) {
			if strings.Contains(strings.SplitN(e, "/", 2)[0], ".") && e != "." {
				continue // a module
			}
			at := slices.IndexFunc(policy, func(q room) bool { return q.path == e })
			if at < 0 || at > i && e != r.path+"/..." {
				t.Errorf("%s may import %s, which is not below it", r.path, e)
			}
			if r.pure && (at < 0 || !policy[at].pure) {
				t.Errorf("%s is pure and may import %s, which is not", r.path, e)
			}
		}
	}
}
