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

	{path: "internal/base/durations", pure: true},
	{path: "internal/base/moments", may: "internal/base/durations"}, // the gateway and the command line share it
	{path: "internal/base/bytesize", pure: true},
	{path: "internal/base/binenc", pure: true},
	{path: "internal/base/backoff", pure: true, may: "internal/base/binenc internal/base/durations"}, // steps, calls and tasks share it
	{path: "internal/base/bounds", pure: true},
	{path: "internal/base/ids", pure: true},
	{path: "internal/base/spelling", pure: true},
	{path: "internal/base/sealed", pure: true}, // what hubs can tell of encrypted values
	{path: "internal/net/address"},
	{path: "internal/base/memlimit"}, // hubs and woven programs size their memory by it
	{path: "internal/base/gcpace"},   // both kinds of hubs keep the heaps of programs
	{path: "internal/net/certs"},
	{path: "internal/base/userjson", may: "internal/base/spelling"},
	{path: "internal/base/observe"},
	// Decodes JSON that people typed by userjson, and plain types by a faster library.
	{path: "internal/base/codec", may: "internal/base/sealed internal/base/userjson github.com/segmentio/encoding"},
	// The only package that parses cron texts.
	{path: "internal/base/cron", may: "github.com/netresearch/go-cron"},
	// The only package that knows the storage engine.
	{path: "internal/base/disk", may: "go.etcd.io/bbolt"},
	{path: "cluster", pure: true},
	// Records name nodes.
	{path: "record", pure: true, may: "cluster"},
	// Operators' decisions are part of records.
	{path: "audit", may: "record"},

	// ── The pure state machines of what is shared.

	// What machines keep on disk. The engine that does the I/O is handed in.
	{path: "internal/machine/table", pure: true, may: "internal/base/binenc"},
	{path: "internal/machine/table/tabletest", may: "internal/machine/table"}, // for tests
	// Records that no longer change, compressed.
	{path: "internal/machine/archive", pure: true, may: "internal/base/binenc internal/machine/table github.com/klauspost/compress/zstd"},
	// Machines write and read their own snapshots.
	{path: "internal/machine", pure: true, may: "internal/base/binenc internal/machine/table"},
	{path: "internal/test/testkit/transcript"}, // for tests
	// A machine like the others, in a package of its own for its size.
	{path: "internal/machine/taskqueue", pure: true, may: "internal/base/sealed internal/base/durations internal/base/backoff internal/base/bounds internal/base/binenc internal/machine"},
	// The same for tuple spaces.
	{path: "internal/machine/tuples", pure: true, may: "internal/base/binenc internal/machine"},
	// A durable run is a task with a journal.
	{path: "internal/machine/runlog", pure: true, may: "internal/base/sealed internal/base/bounds internal/base/binenc internal/machine internal/machine/taskqueue"},
	// The node's side of the lock machine.
	{path: "internal/node/objects/lockcache", pure: true, may: "internal/machine"},
	{path: "internal/net/membership/members", pure: true, may: "internal/base/sealed"},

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
	{path: "internal/test/programs/survey"},                                        // for tests
	// Interprets the requests to a run's store.
	{path: "internal/machine/program/pages", pure: true, may: "internal/woven/protocol"},
	// Serves those requests, from a file or through a hub.
	{path: "internal/hub/store", may: "internal/base/disk internal/machine/program/pages internal/woven/protocol"},
	// The shared objects of a run, and who holds each.
	{path: "internal/machine/program/heap", pure: true, may: "internal/woven/protocol"},
	{path: "internal/machine/program/heap/heaptest", may: "internal/woven/protocol/protocoltest internal/woven/protocol"}, // for tests
	// The hub's side of the protocol.
	{path: "internal/machine/program/coordinator", pure: true, may: "internal/machine/program/heap internal/woven/protocol"},
	// Admits the sessions of a ledger to a coordinator.
	{path: "internal/machine/program", pure: true, may: "internal/machine/program/heap internal/machine internal/machine/program/coordinator internal/woven/protocol"},
	// The engine of the machines' spaces.
	{path: "internal/ledger/statefile", may: "internal/base/disk internal/machine/table"},
	// System calls of a launcher that do not wake Go's monitor thread.
	{path: "internal/program/rawsocket"},
	// Serves a coordinator over local sockets.
	{path: "internal/program/host", may: "internal/program/rawsocket internal/base/gcpace internal/base/disk internal/ledger/statefile internal/machine/table internal/machine/program/heap internal/machine/program/coordinator internal/hub/store internal/woven/protocol"},
	{path: "internal/config/inherit"}, // the grammar of that key
	// Finds and marks the statements of those entries.
	{path: "internal/program/duties", may: "internal/base/spelling internal/config/inherit"},
	// Reads source with go/types; its caller supplies the go command.
	{path: "internal/program/roots", may: "internal/base/spelling internal/program/duties"},
	{path: "internal/program/check", may: "internal/program/duties internal/program/roots internal/woven/placement internal/woven/resources internal/woven/spine"},
	// TCP between two nodes or launchers. It carries messages without reading them.
	{path: "internal/net/transport/direct", may: "internal/base/binenc"},
	// Carries the clients of a standby to the active copy.
	{path: "internal/program/front", may: "internal/net/transport/direct internal/woven/protocol"},
	// Starts the processes of a run, by default with a host of their own.
	{path: "internal/program/launch", may: "internal/base/bytesize internal/base/memlimit internal/program/front internal/program/host internal/program/rawsocket internal/woven/protocol"},
	// Runs a command against copies, behind a front and under faults.
	{path: "internal/program/trial", may: "internal/program/launch internal/woven/protocol"},

	// ── NATS, and commands between nodes over it.

	// Frames are binary.
	{path: "internal/net/transport/wire", pure: true, may: "internal/base/binenc"},
	{path: "internal/net/broker", may: "internal/base/sealed internal/net/address internal/net/certs internal/net/transport/wire " + nats}, // the only one that knows NATS
	// The context of a command carries its logger and its span.
	{path: "internal/net/runner", may: "internal/net/transport/wire internal/base/observe"},
	// Errors name nodes and travel in reports.
	{path: "internal/net/fault", may: "cluster internal/base/durations internal/base/codec internal/net/transport/wire"},
	// Encrypts values, reports and as much of a text as the ledger keeps.
	{path: "internal/net/seal", may: "internal/base/sealed internal/net/fault internal/machine/taskqueue internal/net/transport/wire"},
	// Sends frames over NATS or directly, and runs their commands.
	{path: "internal/net/transport", may: "internal/net/seal internal/base/sealed internal/net/transport/direct internal/net/transport/wire internal/net/broker internal/net/runner internal/base/codec"},
	// Watches the progress of a command's context.
	{path: "internal/node/heartbeat", may: "internal/net/fault internal/net/runner"},
	// Talks to the hub by commands, and reports the machine's load.
	{path: "internal/net/membership", may: "cluster internal/base/binenc internal/net/fault internal/net/broker internal/net/transport internal/net/transport/wire internal/net/runner internal/base/codec internal/net/membership/members github.com/shirou/gopsutil/v4"},

	// ── The ledger.

	// Describes program runs for operators. Relays, hubs, gateways and the command share its types.
	{path: "internal/ledger/status", may: "internal/base/bytesize internal/base/spelling internal/woven/protocol"},
	// Draws the progress of a run on a terminal, on any system.
	{path: "internal/program/progress", may: "internal/ledger/status github.com/charmbracelet/x/term golang.org/x/sys/unix"},
	{path: "internal/program/bundle"},
	// The files that other machines need for a run, and their cache.
	{path: "internal/hub/ship", may: "internal/base/bytesize github.com/klauspost/compress/zstd"},
	// Writes the stored form without a build of the server.
	{path: "internal/hub/storedform", may: "internal/woven/catalogue internal/woven/protocol"},
	// Writes a whole state as a file, and reads one.
	{path: "internal/hub/statedump", may: "internal/hub/storedform internal/machine/program/coordinator internal/machine/program/heap internal/woven/catalogue internal/woven/protocol"},
	// Reads the state of copies for operators, at the hub.
	{path: "internal/hub/stateview", may: "internal/hub/storedform internal/machine/program/coordinator internal/machine/program/heap internal/ledger/status internal/woven/catalogue internal/woven/protocol"},
	// The hub's side of standing workers, and its messages.
	{path: "internal/hub/pool", may: "internal/base/bytesize internal/hub/ship internal/ledger/status"},
	// Operations carry the arguments of the machines.
	{path: "internal/ledger/proto", pure: true, may: "internal/base/binenc internal/machine internal/machine/taskqueue"},
	// Dispatches operations to all machines.
	{path: "internal/ledger/fsm", pure: true, may: "internal/base/sealed internal/net/transport/wire internal/base/bounds internal/machine/archive internal/machine/program/heap internal/base/binenc internal/machine/program/pages internal/woven/protocol internal/ledger/proto internal/machine internal/machine/program internal/machine/table internal/machine/taskqueue internal/machine/runlog internal/machine/tuples internal/net/membership/members"},
	// Keeps a log without knowing the state that it feeds.
	{path: "internal/ledger/replica", may: "internal/base/observe internal/net/broker"},
	// Talks to the hub or, alone, runs the state itself; computes the times of schedules.
	{path: "internal/ledger", may: "internal/ledger/status internal/base/observe internal/net/broker internal/base/cron internal/net/fault internal/ledger/fsm internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/net/runner"},
	// The only package that reads YAML; checks addresses, labels and times.
	{path: "internal/config/settings", may: "internal/net/seal internal/config/inherit internal/base/spelling internal/net/address internal/base/bytesize internal/net/membership internal/base/durations go.yaml.in/yaml/v4"},
	// Reads its file as leniently as distgear.yaml is read.
	{path: "internal/config/rights", may: "internal/base/bytesize internal/config/settings go.yaml.in/yaml/v4"},
	// Judges a hub's directory from the files of NATS, and names its problems for doctor.
	{path: "internal/hub/hubdir", may: "internal/net/broker internal/ledger"},
	// Serves the ledger and membership. It runs no user code, so it is below the root.
	{path: "hub", may: "internal/base/bytesize internal/hub/statedump internal/woven/protocol internal/hub/stateview internal/machine/program/coordinator internal/machine/program internal/base/gcpace internal/hub/pool internal/ledger/status internal/hub/hubdir internal/machine/taskqueue github.com/shirou/gopsutil/v4 internal/base/memlimit internal/machine/program/pages internal/hub/store internal/net/address internal/net/broker internal/net/certs internal/ledger internal/ledger/proto internal/ledger/fsm internal/ledger/replica internal/ledger/statefile internal/machine internal/machine/taskqueue internal/net/membership internal/net/membership/members internal/config/rights internal/net/runner internal/net/transport internal/net/transport/wire"},
	// Carries the socket of a woven process over a session.
	{path: "internal/program/relay", may: "internal/program/rawsocket internal/ledger/status internal/machine/program/pages internal/hub/store internal/net/address internal/net/broker internal/ledger internal/ledger/proto internal/machine internal/machine/program internal/woven/protocol"},
	// Ends the sessions of a launcher that was killed.
	{path: "internal/program/guard", may: "internal/program/relay"},
	// Lends a node's sessions to subsystems, which must not import the root.
	{path: "internal/node/nodeapi", may: "internal/net/seal internal/base/sealed internal/ledger/proto record internal/hub/pool internal/base/observe internal/net/fault internal/ledger internal/net/membership/members internal/net/runner internal/net/transport internal/net/transport/wire"},
	// A raise or a task that is noted in a transaction, as the ledger's operation.
	{path: "internal/node/txwork", may: "internal/machine/runlog internal/net/fault internal/ledger/proto internal/machine/taskqueue internal/node/nodeapi internal/net/transport/wire"},

	// ── Runs of events, and tasks of executors.

	{path: "internal/node/limits", may: "internal/net/fault internal/ledger internal/ledger/proto internal/machine internal/machine/runlog internal/machine/taskqueue internal/node/nodeapi internal/net/runner"},
	{path: "internal/node/runs/plan", pure: true, may: "internal/base/backoff"},
	// Records hold the outcomes of commands.
	{path: "internal/node/runs/journal", pure: true, may: "internal/base/backoff internal/base/binenc internal/base/durations internal/net/transport/wire"},
	// Leases runs from the ledger and appends their journals.
	{path: "internal/node/runs/durable", may: "internal/net/seal internal/base/sealed internal/base/bounds internal/base/binenc audit record internal/net/broker internal/base/cron internal/net/fault internal/base/ids internal/ledger internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/net/membership/members internal/node/nodeapi internal/net/runner " +
		"internal/node/runs/journal internal/base/durations internal/net/transport/wire"},
	// Drives plans by commands, and turns journals into records.
	{path: "internal/node/runs", may: "internal/net/seal internal/base/sealed internal/node/limits internal/base/backoff internal/base/bounds internal/base/observe audit cluster record internal/base/codec internal/net/fault internal/ledger/proto internal/machine internal/machine/taskqueue internal/machine/runlog internal/net/membership internal/net/membership/members internal/net/runner internal/node/runs/plan internal/node/runs/journal internal/node/runs/durable internal/base/durations internal/net/transport internal/net/transport/wire"},
	// Runs a task queue in this process, or uses one in the ledger.
	{path: "internal/node/tasks", may: "internal/net/seal internal/base/sealed internal/node/txwork internal/base/binenc internal/base/observe internal/net/broker internal/base/cron internal/net/fault internal/ledger internal/ledger/proto internal/machine internal/machine/taskqueue internal/net/membership/members internal/node/nodeapi internal/net/runner internal/base/durations internal/net/transport internal/net/transport/wire"},

	// ── The root, and what users import beside it.

	// Puts a node together, and may host the hub.
	{path: ".", may: "internal/net/seal internal/base/sealed internal/node/limits internal/machine/taskqueue internal/base/ids internal/ledger/proto internal/base/backoff internal/node/heartbeat internal/node/txwork internal/machine/runlog internal/base/observe cluster hub record internal/net/address internal/net/broker internal/base/codec internal/net/fault internal/ledger internal/net/membership internal/net/membership/members internal/node/nodeapi internal/net/runner internal/node/runs internal/node/runs/plan internal/node/runs/journal internal/node/runs/durable " +
		"internal/base/durations internal/net/transport internal/net/transport/wire internal/base/userjson internal/config/settings"},
	// Names what the parts of a node have counted, and what the hub reports.
	{path: "internal/ops/scrape", may: "internal/ledger/status . record internal/ledger internal/ledger/proto internal/node/nodeapi internal/base/observe internal/node/runs/durable internal/node/tasks internal/net/transport github.com/shirou/gopsutil/v4"},
	// Serves a scrape over HTTP.
	{path: "metrics", may: ". internal/ops/scrape"},
	// The only package that knows the client library of Prometheus.
	{path: "metrics/collector", may: ". metrics internal/ops/scrape github.com/prometheus/client_golang"},
	// The only package that knows OpenTelemetry.
	{path: "tracing", may: ". internal/base/observe go.opentelemetry.io/otel"},
	// Turns calls into operations of the ledger.
	{path: "internal/node/objects", may: "internal/node/txwork internal/base/binenc internal/base/codec internal/net/fault internal/ledger internal/ledger/proto internal/machine internal/machine/tuples internal/node/nodeapi internal/node/objects/lockcache internal/base/userjson"},
	// Reads the patterns for tuple spaces that people type.
	{path: "internal/node/match", may: "internal/machine/tuples internal/base/userjson"},
	// The typed surface of objects. Doctor also looks at tasks.
	{path: "shared", may: "internal/net/fault internal/node/nodeapi internal/base/sealed internal/node/txwork . cluster internal/base/codec internal/ledger internal/ledger/proto internal/machine internal/node/objects internal/node/objects/lockcache internal/base/durations internal/node/tasks internal/machine/tuples internal/node/match internal/base/userjson"},
	// The typed surface of tuple spaces. They take part in the transactions of shared.
	{path: "space", may: ". shared internal/base/codec internal/ledger/proto internal/machine/tuples internal/node/objects internal/base/durations internal/base/userjson internal/node/match"},
	// The typed surface of tasks. Bar needs the size of the terminal.
	{path: "executor", may: "internal/net/seal internal/base/sealed internal/base/backoff internal/node/heartbeat internal/net/runner internal/node/txwork . internal/base/spelling cluster internal/base/codec internal/base/ids internal/machine internal/machine/taskqueue internal/node/nodeapi internal/base/durations internal/node/tasks internal/net/transport/wire github.com/charmbracelet/x/term"},
	// Knows no SQL driver, so that programs choose theirs.
	{path: "outbox", may: ". shared internal/base/codec internal/ledger internal/ledger/proto internal/machine internal/node/nodeapi internal/node/txwork"},
	{path: "internal/test/library/long", may: ". cluster executor record hub shared internal/base/codec internal/net/membership internal/net/runner internal/net/transport internal/net/transport/wire"}, // only tests
	// Schedules raise durable runs.
	{path: "schedule", may: "internal/net/seal . record internal/base/codec internal/ledger/proto internal/machine/taskqueue internal/node/runs/durable"},
	// Events about durable runs arrive on a shared topic.
	{path: "lifecycle", may: "internal/net/seal . cluster record shared internal/ledger/proto internal/node/runs/durable"},
	// Is made of what users can import, and of the codec, which checks all values of users.
	{path: "blackboard", may: ". shared space internal/base/codec"},

	// ── What shows and operates them.

	// Lists the schedules of events and of executors as one.
	{path: "internal/ops/schedules", may: ". executor schedule"},
	// Serves static files, and knows nothing of a cluster.
	{path: "internal/ops/console"},
	// Serves the public packages over HTTP, and reaches no subsystem directly.
	{path: "gateway", may: "internal/net/membership internal/node/runs/durable internal/base/moments internal/base/ids internal/node/tasks internal/hub/pool internal/ledger/status internal/ledger internal/base/observe metrics internal/net/certs internal/config/rights . audit blackboard cluster record executor lifecycle schedule shared internal/net/address internal/ops/console internal/ops/schedules internal/base/durations internal/base/userjson space internal/net/fault internal/node/txwork"},
	{path: "internal/test/library/seal", may: ". cluster executor gateway hub lifecycle record schedule shared internal/net/broker internal/ledger/proto internal/net/membership internal/node/nodeapi internal/net/runner internal/net/seal internal/net/transport internal/net/transport/wire internal/node/txwork github.com/klauspost/compress/zstd"}, // only tests
	// Standing workers, and the runs that ask for them.
	{path: "internal/program/worker", may: "internal/net/address internal/net/broker internal/ledger internal/program/launch internal/hub/pool internal/hub/ship"},
	// Runs whose coordinator is beside home, and whose hub keeps only a lobby.
	{path: "internal/program/bypass", may: "internal/ledger/proto internal/program/host internal/program/launch internal/program/rawsocket internal/program/relay " +
		"internal/hub/ship internal/ledger/status internal/net/transport/direct internal/woven/protocol hub internal/ledger"}, // the last two for tests
	// Members on other machines, through ssh.
	{path: "internal/program/sshconn", may: "internal/program/launch internal/hub/ship"},
	{path: "internal/program/filetree"},
	{path: "internal/program/jobs", may: "internal/base/bytesize internal/program/filetree internal/program/progress internal/program/sshconn internal/hub/ship"},
	{path: "internal/program/sshhosts", may: "internal/base/bytesize internal/program/launch internal/program/sshconn internal/hub/ship"},
	// Calls both go commands, and joins their outputs.
	{path: "internal/program/build", may: "internal/config/settings internal/program/roots internal/program/bundle internal/hub/ship internal/program/toolchain internal/woven"},
	// Draws records, and escapes users' text.
	{path: "internal/ops/cli/show", may: ". cluster record gateway " + screen},
	{path: "internal/ops/cli/demo", may: ". cluster record gateway internal/ops/cli/show " + cobra + " " + screen},
	// The streams, exit codes and output of all commands.
	{path: "internal/ops/cli/command", may: "internal/ops/cli/show " + screen},
	// Builds, checks and runs programs.
	{path: "internal/ops/cli/programs", may: ". internal/ops/cli/command internal/ops/cli/show internal/net/address internal/base/bytesize internal/base/durations internal/config/settings internal/woven/protocol " +
		"internal/net/transport/direct internal/program/bypass internal/program/rawsocket internal/program/build internal/program/bundle internal/program/check internal/program/guard internal/program/launch internal/program/progress internal/program/relay internal/program/roots " +
		"internal/program/filetree internal/program/jobs internal/program/sshconn internal/program/sshhosts internal/program/toolchain internal/program/trial internal/program/worker internal/hub/pool internal/hub/ship internal/ledger/status " + cobra + " " + screen},
	// A client of the gateway, which also starts hubs and backs them up.
	{path: "internal/ops/cli", may: "internal/net/fault internal/net/seal internal/base/moments . blackboard cluster executor gateway hub lifecycle record schedule shared space internal/ops/cli/command internal/ops/cli/demo internal/ops/cli/programs internal/ops/cli/show " +
		"internal/net/address internal/base/bytesize internal/net/certs internal/base/durations internal/program/progress internal/program/relay internal/hub/pool internal/ledger/status internal/config/rights internal/ops/schedules internal/config/settings internal/base/userjson " + cobra + " " + screen},
	// Only calls the command line.
	{path: "cmd/distgear", may: "internal/ops/cli"},
	// Packs the archives. Its tests join clusters of the built program, and read manifests.
	{path: "internal/ops/release", may: ". shared internal/net/certs internal/ledger/proto go.yaml.in/yaml/v4"},
	// Ordinary programs, which know nothing of DistGear.
	{path: "examples/unchanged/..."},
	// Use only what users can import.
	{path: "examples/...", may: ". blackboard schedule shared space executor cluster record gateway examples/..."},

	// ── Tests, and what they are written with.

	{path: "internal/test/testkit"},
	{path: "internal/test/testkit/testnats", may: "internal/test/testkit github.com/nats-io/nats-server/v2"},
	{path: "internal/test/testkit/must", may: ". record"},
	{path: "internal/test/testkit/freeze"},
	{path: "internal/test/testkit/quick"},
	{path: "internal/test/testkit/jitter"},
	{path: "internal/test/testkit/jitter/pause"},
	// Starts nodes and hubs, and finds leaked goroutines.
	{path: "geartest", may: ". hub cluster internal/test/testkit go.uber.org/goleak"},
	// Starts geartest's clusters with a long TTL, or in a bubble, for which it prepares NATS.
	{path: "internal/test/testkit/testcluster", may: ". cluster geartest internal/net/broker internal/test/testkit github.com/nats-io/nats-server/v2"},
	// Feeds a recorded journal to a handler.
	{path: "geartest/replay", may: ". record internal/machine internal/machine/taskqueue internal/machine/runlog internal/net/runner internal/node/runs/durable internal/node/runs/journal"},
	// Stands in for ledger and workers, to stop a run at each point.
	{path: "geartest/crash", may: ". cluster record internal/base/codec internal/machine internal/machine/taskqueue internal/machine/runlog internal/net/runner internal/node/runs internal/node/runs/durable internal/node/runs/journal internal/net/transport/wire"},
	// Checks histories for linearizability.
	{path: "geartest/history", may: ". github.com/anishathalye/porcupine"},
	// Uses the public API as a program of the first release did, and stores woven programs.
	{path: "internal/test/compat", may: ". executor hub record schedule shared space internal/program/relay"},
	// Tests statuses, replies and rounds through the public API.
	{path: "internal/test/library/situations", may: ". executor geartest geartest/crash geartest/replay lifecycle record schedule"},
	{path: "internal/test/library/invalid", may: ". executor outbox record schedule shared"},
	{path: "internal/test/library/search", may: ". audit geartest record schedule internal/ledger"},
	{path: "internal/test/library/timing", may: ". executor record schedule shared"},
	{path: "internal/test/library/talk", may: ". hub record shared geartest/crash geartest/replay"},
	{path: "internal/test/library/limits", may: ". cluster executor gateway geartest metrics record shared"},
	{path: "internal/test/library/confined", may: ". cluster record schedule shared internal/net/seal"},
	{path: "internal/test/library/sql", may: ". executor record shared"},
	// A module of its own, so that only these tests depend on SQL drivers.
	{path: "internal/test/library/sql/drivers", may: ". executor hub outbox shared internal/ledger/proto internal/machine/runlog github.com/jackc/pgx/v5 github.com/lib/pq modernc.org/sqlite"},
	// Runs a shop through the public API, and again linked with shrunk bounds.
	{path: "internal/test/shopweek", may: ". executor hub schedule shared space internal/base/bounds"},
	// Builds ordinary programs, runs them as several processes, and cuts their links.
	{path: "internal/test/programs/conformance", may: ". gateway internal/machine/program/coordinator internal/hub/statedump hub internal/test/compat internal/base/memlimit internal/config/settings internal/program/build internal/program/roots internal/program/check internal/program/relay internal/program/host internal/program/launch internal/program/toolchain internal/woven/protocol internal/ledger internal/ledger/status"},
	// Gives the woven runtime an editor, linters and coverage.
	{path: "internal/test/programs/workbench", may: "internal/program/toolchain internal/woven"},
	// Runs the tests of Go and of other modules as woven programs.
	{path: "internal/test/programs/judge", may: "internal/program/launch internal/program/toolchain internal/woven/protocol"},
	{path: "internal/test/library/core", may: ". executor schedule shared internal/base/userjson internal/net/fault internal/net/runner internal/net/transport"},
	{path: "internal/test/deps"},
}

// instruments is what test files may import besides what their package may: geartest, and what tests of the packages above and beside are written with.
const instruments = "cluster record internal/machine/program/heap/heaptest internal/machine/table/tabletest internal/test/testkit/transcript internal/program/launch internal/program/toolchain internal/woven/protocol internal/woven/protocol/protocoltest internal/test/testkit internal/test/testkit/... geartest geartest/... go.uber.org/goleak github.com/rogpeppe/go-internal github.com/anishathalye/porcupine internal/net/broker " + nats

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
			t.Errorf("%s: package %s is not in the import policy (internal/test/deps/policy_test.go)", f.path, pkg)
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
