package deps

import (
	"go/ast"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// An importRule is one line of the import policy.
type importRule struct {
	path string // folder; a final /... means each package below it
	pure bool   // no clock, no goroutine, no I/O: of the standard library only what pureStd lists, and nothing of ours that is not pure
	may  string // what else it may import: folders of ours ("." is the root, a final /... what is below), modules by path
}

const (
	nats   = "github.com/nats-io/nats-server/v2 github.com/nats-io/nats.go"
	cobra  = "github.com/spf13/cobra github.com/spf13/pflag"
	screen = "charm.land/bubbletea/v2 charm.land/lipgloss/v2 github.com/charmbracelet/colorprofile github.com/charmbracelet/x/term github.com/charmbracelet/x/ansi"
)

// policy is the picture of docs/internals/architecture.md as a table, from the bottom up: imports point down only. A package that is not here fails the test: add its
// row, and think about the arrow. Packages of one level that users import (shared, executor, schedule) do not import each other; gateway shows them all.
var policy = []importRule{
	// ── Values and texts.

	{path: "internal/durations", pure: true},
	{path: "internal/moments", may: "internal/durations"}, // the gateway and the command line share it
	{path: "internal/bytesize", pure: true},
	{path: "internal/binenc", pure: true},
	{path: "internal/backoff", pure: true, may: "internal/binenc internal/durations"}, // steps, calls and tasks share it
	{path: "internal/bounds", pure: true},
	{path: "internal/ids", pure: true},
	{path: "internal/spelling", pure: true},
	{path: "internal/seal/sealed", pure: true}, // what hubs can tell of encrypted values
	{path: "internal/address"},
	{path: "internal/memlimit"}, // hubs and woven programs size their memory by it
	{path: "internal/gcpace"},   // both kinds of hubs keep the heaps of programs
	{path: "internal/certs"},
	{path: "internal/userjson", may: "internal/spelling"},
	{path: "internal/observe"},
	// Decodes JSON that people typed by userjson, and plain types by a faster library.
	{path: "internal/codec", may: "internal/seal/sealed internal/userjson github.com/segmentio/encoding"},
	// The only package that parses cron texts.
	{path: "internal/cron", may: "github.com/netresearch/go-cron"},
	// The only package that knows the storage engine.
	{path: "internal/disk", may: "go.etcd.io/bbolt"},
	{path: "cluster", pure: true},
	// Records name nodes.
	{path: "record", pure: true, may: "cluster"},
	// Operators' decisions are part of records.
	{path: "audit", may: "record"},

	// ── The pure state machines of what is shared.

	// What machines keep on disk. The engine that does the I/O is handed in.
	{path: "internal/machine/table", pure: true, may: "internal/binenc"},
	{path: "internal/machine/table/tabletest", may: "internal/machine/table"}, // for tests
	// Records that no longer change, compressed.
	{path: "internal/machine/archive", pure: true, may: "internal/binenc internal/machine/table github.com/klauspost/compress/zstd"},
	// Machines write and read their own snapshots.
	{path: "internal/machine", pure: true, may: "internal/binenc internal/machine/table"},
	{path: "internal/testkit/transcript"}, // for tests
	// A machine like the others, in a package of its own for its size.
	{path: "internal/machine/taskqueue", pure: true, may: "internal/seal/sealed internal/durations internal/backoff internal/bounds internal/binenc internal/machine"},
	// The same for tuple spaces.
	{path: "internal/machine/tuples", pure: true, may: "internal/binenc internal/machine"},
	// A durable run is a task with a journal.
	{path: "internal/machine/runlog", pure: true, may: "internal/seal/sealed internal/bounds internal/binenc internal/machine internal/machine/taskqueue"},
	// The node's side of the lock machine.
	{path: "internal/objects/lockcache", pure: true, may: "internal/machine"},
	{path: "internal/membership/members", pure: true, may: "internal/seal/sealed"},

	// ── The protocol of woven programs.

	{path: "internal/woven/protocol", pure: true},
	// Compiled into woven programs, below package sync.
	{path: "internal/woven/pacer", pure: true},
	{path: "internal/woven/placement", pure: true, may: "internal/woven/pacer"},
	{path: "internal/woven/meter", pure: true, may: "internal/woven/protocol"},
	{path: "internal/woven/keyfilter", pure: true},
	{path: "internal/woven/masks"}, // stores parts of words, which takes unsafe
	{path: "internal/woven/readahead", pure: true},
	{path: "internal/woven/together", pure: true},
	{path: "internal/woven/asm", pure: true},
	{path: "internal/woven/pathmap", pure: true},
	{path: "internal/woven/commands", pure: true},
	{path: "internal/woven/resources", pure: true},
	{path: "internal/woven/spine", pure: true, may: "internal/woven/resources"},
	{path: "internal/woven/catalogue", pure: true},
	{path: "internal/woven/tenure", pure: true},
	{path: "internal/woven/narrow", pure: true},
	// Embeds the source of all that runs inside a woven process.
	{path: "internal/woven"},
	{path: "internal/program/patch"},
	// Edits Go's source, and copies the messages into the standard library.
	{path: "internal/program/toolchain", may: "internal/program/patch internal/woven"},
	{path: "internal/woven/protocol/protocoltest", may: "internal/woven/protocol"}, // for tests
	{path: "internal/programtest/survey"},                                          // for tests
	// Interprets the requests to a run's store.
	{path: "internal/machine/program/pages", pure: true, may: "internal/woven/protocol"},
	// Serves those requests, from a file or through a hub.
	{path: "internal/programhub/store", may: "internal/disk internal/machine/program/pages internal/woven/protocol"},
	// The shared objects of a run, and who holds each.
	{path: "internal/machine/program/heap", pure: true, may: "internal/woven/protocol"},
	{path: "internal/machine/program/heap/heaptest", may: "internal/woven/protocol/protocoltest internal/woven/protocol"}, // for tests
	// The hub's side of the protocol.
	{path: "internal/machine/program/coordinator", pure: true, may: "internal/machine/program/heap internal/woven/protocol"},
	// Admits the sessions of a ledger to a coordinator.
	{path: "internal/machine/program", pure: true, may: "internal/machine/program/heap internal/machine internal/machine/program/coordinator internal/woven/protocol"},
	// The engine of the machines' spaces.
	{path: "internal/ledger/statefile", may: "internal/disk internal/machine/table"},
	// System calls of a launcher that do not wake Go's monitor thread.
	{path: "internal/program/rawsocket"},
	// Serves a coordinator over local sockets.
	{path: "internal/program/host", may: "internal/program/rawsocket internal/gcpace internal/disk internal/ledger/statefile internal/machine/table internal/machine/program/heap internal/machine/program/coordinator internal/programhub/store internal/woven/protocol"},
	{path: "internal/program/duties/inherit"}, // the grammar of that key
	// Finds and marks the statements of those entries.
	{path: "internal/program/duties", may: "internal/spelling internal/program/duties/inherit"},
	// Reads source with go/types; its caller supplies the go command.
	{path: "internal/program/roots", may: "internal/spelling internal/program/duties"},
	{path: "internal/program/check", may: "internal/program/duties internal/program/roots internal/woven/placement internal/woven/resources internal/woven/spine"},
	// TCP between two nodes or launchers. It carries messages without reading them.
	{path: "internal/transport/direct", may: "internal/binenc"},
	// Carries the clients of a standby to the active copy.
	{path: "internal/program/front", may: "internal/transport/direct internal/woven/protocol"},
	// Starts the processes of a run, by default with a host of their own.
	{path: "internal/program/launch", may: "internal/bytesize internal/memlimit internal/program/front internal/program/host internal/program/rawsocket internal/woven/protocol"},
	// Runs a command against copies, behind a front and under faults.
	{path: "internal/program/trial", may: "internal/program/launch internal/woven/protocol"},

	// ── NATS, and commands between nodes over it.

	// Frames are binary.
	{path: "internal/transport/wire", pure: true, may: "internal/binenc"},
	{path: "internal/broker", may: "internal/seal/sealed internal/address internal/certs internal/transport/wire " + nats}, // the only one that knows NATS
	// The context of a command carries its logger and its span.
	{path: "internal/runner", may: "internal/transport/wire internal/observe"},
	// Errors name nodes and travel in reports.
	{path: "internal/fault", may: "cluster internal/durations internal/codec internal/transport/wire"},
	// Encrypts values, reports and as much of a text as the ledger keeps.
	{path: "internal/seal", may: "internal/seal/sealed internal/fault internal/machine/taskqueue internal/transport/wire"},
	// Sends frames over NATS or directly, and runs their commands.
	{path: "internal/transport", may: "internal/seal internal/seal/sealed internal/transport/direct internal/transport/wire internal/broker internal/runner internal/codec"},
	// Watches the progress of a command's context.
	{path: "internal/heartbeat", may: "internal/fault internal/runner"},
	// Talks to the hub by commands, and reports the machine's load.
	{path: "internal/membership", may: "cluster internal/binenc internal/fault internal/broker internal/transport internal/transport/wire internal/runner internal/codec internal/membership/members github.com/shirou/gopsutil/v4"},

	// ── The ledger.

	// Describes program runs for operators. Relays, hubs, gateways and the command share its types.
	{path: "internal/programhub/status", may: "internal/bytesize internal/spelling internal/woven/protocol"},
	// Draws the progress of a run on a terminal, on any system.
	{path: "internal/program/progress", may: "internal/programhub/status github.com/charmbracelet/x/term golang.org/x/sys/unix"},
	{path: "internal/program/bundle"},
	// The files that other machines need for a run, and their cache.
	{path: "internal/programhub/ship", may: "internal/bytesize github.com/klauspost/compress/zstd"},
	// Writes the stored form without a build of the server.
	{path: "internal/programhub/storedform", may: "internal/woven/catalogue internal/woven/protocol"},
	// Writes a whole state as a file, and reads one.
	{path: "internal/programhub/statedump", may: "internal/programhub/storedform internal/machine/program/coordinator internal/machine/program/heap internal/woven/catalogue internal/woven/protocol"},
	// Reads the state of copies for operators, at the hub.
	{path: "internal/programhub/stateview", may: "internal/programhub/storedform internal/machine/program/coordinator internal/machine/program/heap internal/programhub/status internal/woven/catalogue internal/woven/protocol"},
	// The hub's side of standing workers, and its messages.
	{path: "internal/programhub/pool", may: "internal/bytesize internal/programhub/ship internal/programhub/status"},
	// Operations carry the arguments of the machines.
	{path: "internal/ledger/proto", pure: true, may: "internal/binenc internal/machine internal/machine/taskqueue"},
	// Dispatches operations to all machines.
	{path: "internal/ledger/fsm", pure: true, may: "internal/seal/sealed internal/transport/wire internal/bounds internal/machine/archive internal/machine/program/heap internal/binenc internal/machine/program/pages internal/woven/protocol internal/ledger/proto internal/machine internal/machine/program internal/machine/table internal/machine/taskqueue internal/machine/runlog internal/machine/tuples internal/membership/members"},
	// Keeps a log without knowing the state that it feeds.
	{path: "internal/ledger/replica", may: "internal/observe internal/broker"},
	// Talks to the hub or, alone, runs the state itself; computes the times of schedules.
	{path: "internal/ledger", may: "internal/programhub/status internal/observe internal/broker internal/cron internal/fault internal/ledger/fsm internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/runner"},
	// The only package that reads YAML; checks addresses, labels and times.
	{path: "internal/settings", may: "internal/seal internal/program/duties/inherit internal/spelling internal/address internal/bytesize internal/membership internal/durations go.yaml.in/yaml/v4"},
	// Reads its file as leniently as distgear.yaml is read.
	{path: "internal/rights", may: "internal/bytesize internal/settings go.yaml.in/yaml/v4"},
	// Judges a hub's directory from the files of NATS, and names its problems for doctor.
	{path: "internal/hubdir", may: "internal/broker internal/ledger"},
	// Serves the ledger and membership. It runs no user code, so it is below the root.
	{path: "hub", may: "internal/bytesize internal/programhub/statedump internal/woven/protocol internal/programhub/stateview internal/machine/program/coordinator internal/machine/program internal/gcpace internal/programhub/pool internal/programhub/status internal/hubdir internal/machine/taskqueue github.com/shirou/gopsutil/v4 internal/memlimit internal/machine/program/pages internal/programhub/store internal/address internal/broker internal/certs internal/ledger internal/ledger/proto internal/ledger/fsm internal/ledger/replica internal/ledger/statefile internal/machine internal/machine/taskqueue internal/membership internal/membership/members internal/rights internal/runner internal/transport internal/transport/wire"},
	// Carries the socket of a woven process over a session.
	{path: "internal/program/relay", may: "internal/program/rawsocket internal/programhub/status internal/machine/program/pages internal/programhub/store internal/address internal/broker internal/ledger internal/ledger/proto internal/machine internal/machine/program internal/woven/protocol"},
	// Ends the sessions of a launcher that was killed.
	{path: "internal/program/guard", may: "internal/program/relay"},
	// Lends a node's sessions to subsystems, which must not import the root.
	{path: "internal/nodeapi", may: "internal/seal internal/seal/sealed internal/ledger/proto record internal/programhub/pool internal/observe internal/fault internal/ledger internal/membership/members internal/runner internal/transport internal/transport/wire"},
	// A raise or a task that is noted in a transaction, as the ledger's operation.
	{path: "internal/txwork", may: "internal/machine/runlog internal/fault internal/ledger/proto internal/machine/taskqueue internal/nodeapi internal/transport/wire"},

	// ── Runs of events, and tasks of executors.

	{path: "internal/limits", may: "internal/fault internal/ledger internal/ledger/proto internal/machine internal/machine/runlog internal/machine/taskqueue internal/nodeapi internal/runner"},
	{path: "internal/runs/plan", pure: true, may: "internal/backoff"},
	// Records hold the outcomes of commands.
	{path: "internal/runs/journal", pure: true, may: "internal/backoff internal/binenc internal/durations internal/transport/wire"},
	// Leases runs from the ledger and appends their journals.
	{path: "internal/runs/durable", may: "internal/seal internal/seal/sealed internal/bounds internal/binenc audit record internal/broker internal/cron internal/fault internal/ids internal/ledger internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/membership/members internal/nodeapi internal/runner " +
		"internal/runs/journal internal/durations internal/transport/wire"},
	// Drives plans by commands, and turns journals into records.
	{path: "internal/runs", may: "internal/seal internal/seal/sealed internal/limits internal/backoff internal/bounds internal/observe audit cluster record internal/codec internal/fault internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/membership internal/membership/members internal/runner internal/runs/plan internal/runs/journal internal/runs/durable internal/durations internal/transport internal/transport/wire"},
	// Runs a task queue in this process, or uses one in the ledger.
	{path: "internal/tasks", may: "internal/seal internal/seal/sealed internal/txwork internal/binenc internal/observe internal/broker internal/cron internal/fault internal/ledger internal/ledger/proto internal/machine internal/machine/taskqueue internal/membership/members internal/nodeapi internal/runner internal/durations internal/transport internal/transport/wire"},

	// ── The root, and what users import beside it.

	// Puts a node together, and may host the hub.
	{path: ".", may: "internal/seal internal/seal/sealed internal/limits internal/machine/taskqueue internal/ids internal/ledger/proto internal/backoff internal/heartbeat internal/txwork internal/machine/runlog internal/observe cluster hub record internal/address internal/broker internal/codec internal/fault internal/ledger internal/membership internal/membership/members internal/nodeapi internal/runner internal/runs internal/runs/plan internal/runs/journal internal/runs/durable " +
		"internal/durations internal/transport internal/transport/wire internal/userjson internal/settings"},
	// Names what the parts of a node have counted, and what the hub reports.
	{path: "internal/scrape", may: "internal/programhub/status . record internal/ledger internal/ledger/proto internal/nodeapi internal/observe internal/runs/durable internal/tasks internal/transport github.com/shirou/gopsutil/v4"},
	// Serves a scrape over HTTP.
	{path: "metrics", may: ". internal/scrape"},
	// The only package that knows the client library of Prometheus.
	{path: "metrics/collector", may: ". metrics internal/scrape github.com/prometheus/client_golang"},
	// The only package that knows OpenTelemetry.
	{path: "tracing", may: ". internal/observe go.opentelemetry.io/otel"},
	// Turns calls into operations of the ledger.
	{path: "internal/objects", may: "internal/txwork internal/binenc internal/codec internal/fault internal/ledger internal/ledger/proto internal/machine internal/machine/tuples internal/nodeapi internal/objects/lockcache internal/userjson"},
	// Reads the patterns for tuple spaces that people type.
	{path: "internal/match", may: "internal/machine/tuples internal/userjson"},
	// The typed surface of objects. Doctor also looks at tasks.
	{path: "shared", may: "internal/fault internal/nodeapi internal/seal/sealed internal/txwork . cluster internal/codec internal/ledger internal/ledger/proto internal/machine internal/objects internal/objects/lockcache internal/durations internal/tasks internal/machine/tuples internal/match internal/userjson"},
	// The typed surface of tuple spaces. They take part in the transactions of shared.
	{path: "space", may: ". shared internal/codec internal/ledger/proto internal/machine/tuples internal/objects internal/durations internal/userjson internal/match"},
	// The typed surface of tasks. Bar needs the size of the terminal.
	{path: "executor", may: "internal/seal internal/seal/sealed internal/backoff internal/heartbeat internal/runner internal/txwork . internal/spelling cluster internal/codec internal/ids internal/machine internal/machine/taskqueue internal/nodeapi internal/durations internal/tasks internal/transport/wire github.com/charmbracelet/x/term"},
	// Knows no SQL driver, so that programs choose theirs.
	{path: "outbox", may: ". shared internal/codec internal/ledger internal/ledger/proto internal/machine internal/nodeapi internal/txwork"},
	{path: "internal/durabletest/long", may: ". cluster executor record hub shared internal/codec internal/membership internal/runner internal/transport internal/transport/wire"}, // only tests
	// Schedules raise durable runs.
	{path: "schedule", may: "internal/seal . record internal/codec internal/ledger/proto internal/machine/taskqueue internal/runs/durable"},
	// Events about durable runs arrive on a shared topic.
	{path: "lifecycle", may: "internal/seal . cluster record shared internal/ledger/proto internal/runs/durable"},
	// Is made of what users can import, and of the codec, which checks all values of users.
	{path: "blackboard", may: ". shared space internal/codec"},

	// ── What shows and operates them.

	// Lists the schedules of events and of executors as one.
	{path: "internal/schedules", may: ". executor schedule"},
	// Serves static files, and knows nothing of a cluster.
	{path: "internal/console"},
	// Serves the public packages over HTTP, and reaches no subsystem directly.
	{path: "gateway", may: "internal/membership internal/runs/durable internal/moments internal/ids internal/tasks internal/programhub/pool internal/programhub/status internal/ledger internal/observe metrics internal/certs internal/rights . audit blackboard cluster record executor lifecycle schedule shared internal/address internal/console internal/schedules internal/durations internal/userjson space internal/fault internal/txwork"},
	{path: "internal/durabletest/seal", may: ". cluster executor gateway hub lifecycle record schedule shared internal/broker internal/ledger/proto internal/membership internal/nodeapi internal/runner internal/seal internal/transport internal/transport/wire internal/txwork github.com/klauspost/compress/zstd"}, // only tests
	// Standing workers, and the runs that ask for them.
	{path: "internal/program/worker", may: "internal/address internal/broker internal/ledger internal/program/launch internal/programhub/pool internal/programhub/ship"},
	// Runs whose coordinator is beside home, and whose hub keeps only a lobby.
	{path: "internal/program/bypass", may: "internal/ledger/proto internal/program/host internal/program/launch internal/program/rawsocket internal/program/relay " +
		"internal/programhub/ship internal/programhub/status internal/transport/direct internal/woven/protocol hub internal/ledger"}, // the last two for tests
	// Members on other machines, through ssh.
	{path: "internal/program/sshconn", may: "internal/program/launch internal/programhub/ship"},
	{path: "internal/program/filetree"},
	{path: "internal/program/jobs", may: "internal/bytesize internal/program/filetree internal/program/progress internal/program/sshconn internal/programhub/ship"},
	{path: "internal/program/sshhosts", may: "internal/bytesize internal/program/launch internal/program/sshconn internal/programhub/ship"},
	// Calls both go commands, and joins their outputs.
	{path: "internal/program/build", may: "internal/settings internal/program/roots internal/program/bundle internal/programhub/ship internal/program/toolchain internal/woven"},
	// Draws records, and escapes users' text.
	{path: "internal/cli/show", may: ". cluster record gateway " + screen},
	{path: "internal/cli/demo", may: ". cluster record gateway internal/cli/show " + cobra + " " + screen},
	// The streams, exit codes and output of all commands.
	{path: "internal/cli/command", may: "internal/cli/show " + screen},
	// Builds, checks and runs programs.
	{path: "internal/cli/programs", may: ". internal/cli/command internal/cli/show internal/address internal/bytesize internal/durations internal/settings internal/woven/protocol " +
		"internal/transport/direct internal/program/bypass internal/program/rawsocket internal/program/build internal/program/bundle internal/program/check internal/program/guard internal/program/launch internal/program/progress internal/program/relay internal/program/roots " +
		"internal/program/filetree internal/program/jobs internal/program/sshconn internal/program/sshhosts internal/program/toolchain internal/program/trial internal/program/worker internal/programhub/pool internal/programhub/ship internal/programhub/status " + cobra + " " + screen},
	// A client of the gateway, which also starts hubs and backs them up.
	{path: "internal/cli", may: "internal/fault internal/seal internal/moments . blackboard cluster executor gateway hub lifecycle record schedule shared space internal/cli/command internal/cli/demo internal/cli/programs internal/cli/show " +
		"internal/address internal/bytesize internal/certs internal/durations internal/program/progress internal/program/relay internal/programhub/pool internal/programhub/status internal/rights internal/schedules internal/settings internal/userjson " + cobra + " " + screen},
	// Only calls the command line.
	{path: "cmd/distgear", may: "internal/cli"},
	// Packs the archives. Its tests join clusters of the built program, and read manifests.
	{path: "internal/release", may: ". shared internal/certs internal/ledger/proto go.yaml.in/yaml/v4"},
	// Ordinary programs, which know nothing of DistGear.
	{path: "examples/unchanged/..."},
	// Use only what users can import.
	{path: "examples/...", may: ". blackboard schedule shared space executor cluster record gateway examples/..."},

	// ── Tests, and what they are written with.

	{path: "internal/testkit"},
	{path: "internal/testkit/testnats", may: "internal/testkit github.com/nats-io/nats-server/v2"},
	{path: "internal/testkit/must", may: ". record"},
	{path: "internal/testkit/freeze"},
	{path: "internal/testkit/quick"},
	{path: "internal/testkit/jitter"},
	{path: "internal/testkit/jitter/pause"},
	// Starts nodes and hubs, and finds leaked goroutines.
	{path: "geartest", may: ". hub cluster internal/testkit go.uber.org/goleak"},
	// Starts geartest's clusters with a long TTL, or in a bubble, for which it prepares NATS.
	{path: "internal/testkit/testcluster", may: ". cluster geartest internal/broker internal/testkit github.com/nats-io/nats-server/v2"},
	// Feeds a recorded journal to a handler.
	{path: "geartest/replay", may: ". record internal/machine internal/machine/taskqueue internal/machine/runlog internal/runner internal/runs/durable internal/runs/journal"},
	// Stands in for ledger and workers, to stop a run at each point.
	{path: "geartest/crash", may: ". cluster record internal/codec internal/machine internal/machine/taskqueue internal/machine/runlog internal/runner internal/runs internal/runs/durable internal/runs/journal internal/transport/wire"},
	// Checks histories for linearizability.
	{path: "geartest/history", may: ". github.com/anishathalye/porcupine"},
	// Uses the public API as a program of the first release did, and stores woven programs.
	{path: "internal/compat", may: ". executor hub record schedule shared space internal/program/relay"},
	// Tests statuses, replies and rounds through the public API.
	{path: "internal/durabletest/situations", may: ". executor geartest geartest/crash geartest/replay lifecycle record schedule"},
	{path: "internal/durabletest/invalid", may: ". executor outbox record schedule shared"},
	{path: "internal/durabletest/search", may: ". audit geartest record schedule internal/ledger"},
	{path: "internal/durabletest/timing", may: ". executor record schedule shared"},
	{path: "internal/durabletest/talk", may: ". hub record shared geartest/crash geartest/replay"},
	{path: "internal/durabletest/limits", may: ". cluster executor gateway geartest metrics record shared"},
	{path: "internal/durabletest/confined", may: ". cluster record schedule shared internal/seal"},
	{path: "internal/durabletest/sql", may: ". executor record shared"},
	// A module of its own, so that only these tests depend on SQL drivers.
	{path: "internal/durabletest/sql/drivers", may: ". executor hub outbox shared internal/ledger/proto internal/machine/runlog github.com/jackc/pgx/v5 github.com/lib/pq modernc.org/sqlite"},
	// Runs a shop through the public API, and again linked with shrunk bounds.
	{path: "internal/shopweek", may: ". executor hub schedule shared space internal/bounds"},
	// Builds ordinary programs, runs them as several processes, and cuts their links.
	{path: "internal/programtest/conformance", may: ". gateway internal/machine/program/coordinator internal/programhub/statedump hub internal/compat internal/memlimit internal/settings internal/program/build internal/program/roots internal/program/check internal/program/relay internal/program/host internal/program/launch internal/program/toolchain internal/woven/protocol internal/ledger internal/programhub/status"},
	// Gives the woven runtime an editor, linters and coverage.
	{path: "internal/programtest/workbench", may: "internal/program/toolchain internal/woven"},
	// Runs the tests of Go and of other modules as woven programs.
	{path: "internal/programtest/judge", may: "internal/program/launch internal/program/toolchain internal/woven/protocol"},
	{path: "internal/deps"},
}

// instruments is what test files may import besides what their package may: geartest, and what tests of the packages above and beside are written with.
const instruments = "cluster record internal/machine/program/heap/heaptest internal/machine/table/tabletest internal/testkit/transcript internal/program/launch internal/program/toolchain internal/woven/protocol internal/woven/protocol/protocoltest internal/testkit internal/testkit/... geartest geartest/... go.uber.org/goleak github.com/rogpeppe/go-internal github.com/anishathalye/porcupine internal/broker " + nats

// pureStd is the part of the standard library that pure packages are written with. time is for Duration and Time; what reads the clock is refused below.
var pureStd = strings.Fields("bytes cmp crypto/sha256 embed encoding/base64 encoding/binary encoding/hex encoding/json errors fmt hash/fnv hash/maphash iter maps math math/bits math/rand/v2 " +
	"reflect slices sort strconv strings time unicode unicode/utf8")

// impure are functions of pureStd that look at the world.
var impure = map[string][]string{
	"time":         strings.Fields("Now Since Until After AfterFunc Tick NewTimer NewTicker Sleep Local LoadLocation"),
	"math/rand/v2": strings.Fields("Int IntN Int64 Int64N Int32 Int32N Uint32 Uint32N Uint64 Uint64N UintN N Float64 Float32 Perm Shuffle NormFloat64 ExpFloat64"),
	"fmt":          strings.Fields("Print Printf Println Scan Scanf Scanln"),
}

func (r importRule) holds(pkg string) bool { return covers(r.path, pkg) }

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

func ruleFor(pkg string) (importRule, bool) {
	i := slices.IndexFunc(policy, func(r importRule) bool { return r.holds(pkg) })
	if i < 0 {
		return importRule{}, false
	}
	return policy[i], true
}

func TestImports(t *testing.T) {
	tr := load(t)
	tr.each(func(pkg string, f *file) {
		if own(pkg) {
			return
		}
		r, ok := ruleFor(pkg)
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
				// An external test may look at its package through the packages above it; Go itself refuses a cycle.
			case !f.test && r.pure && std(imp, tr) && !slices.Contains(pureStd, imp):
				t.Errorf("%s: a pure package imports %s", f.path, imp)
			case !f.test && std(imp, tr):
			case !f.test && allowed(r.may, imp) && (!r.pure || isPure(imp)):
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

// isPure reports whether a pure package may import pkg. The compressor is a function of its input.
func isPure(pkg string) bool {
	r, ok := ruleFor(pkg)
	return ok && r.pure || pkg == "github.com/klauspost/compress/zstd"
}

// above reports whether a comes later in the policy than b.
func above(a, b string) bool {
	index := func(p string) int { return slices.IndexFunc(policy, func(r importRule) bool { return r.holds(p) }) }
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

// TestPolicyTable checks the table itself: each arrow points to a line above it.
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
			at := slices.IndexFunc(policy, func(q importRule) bool { return q.path == e })
			if at < 0 || at > i {
				t.Errorf("%s may import %s, which is not below it", r.path, e)
			}
			if r.pure && (at < 0 || !policy[at].pure) {
				t.Errorf("%s is pure and may import %s, which is not", r.path, e)
			}
		}
	}
}
