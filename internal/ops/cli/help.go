package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// A helpText is the help of one command. The pages in docs/reference/commands are generated from these texts.
type helpText struct {
	short   string // a verb and its object
	long    string // optional: replaces short in the command's own help and in the reference
	example string

	variables  []variableGroup // optional: follows long in the help; the pages link to the settings instead
	flagGroups []flagGroup     // optional: replaces the alphabetical list of flags
}

// helpTexts has the text of each command, by its path without "distgear".
var helpTexts = map[string]helpText{
	"": {
		short: "Run Go programs, servers and workflows on many machines",
		long: `DistGear runs Go programs on many machines. You can use it in three ways:

  Unchanged programs   "distgear run" spreads a program's goroutines over processes and machines.
  Copies of a server   "distgear init" and "distgear run -copies" let several instances of an
                       unchanged server share its in-memory state.
  The library          Go packages provide workflows, tasks and shared objects that survive
                       crashes. "distgear demo" shows an example.

"distgear hub" starts a hub, which connects the processes of a cluster and stores their data. Commands that inspect or manage a cluster, such as nodes, runs and state, use the hub's HTTP gateway. With --dir they operate a program that has Config.Dir and no hub. You do not need a hub or a gateway for run, build, test, init, check or demo.

Exit codes:
  0  success
  1  the operation ran and failed
  2  usage error
  3  the operation never ran; nothing was done
  4  the outcome is unknown; the operation may have run
  5  the gateway cannot be reached, or a job's host cannot be reached

Results are written to standard output, and everything else to standard error. By default, color is used only on terminals. Set NO_COLOR=1 to disable it, or CLICOLOR_FORCE=1 to enable it in pipes.`,
	},

	"run": {
		short: "Run an unchanged Go program as several processes, or a server as copies",
		long: `Builds and runs a program as "go run" does, and spreads its goroutines over several processes that share its variables, channels and locks. The home process ("home") runs main; the other processes are members. Standard input, output, signals and the exit code belong to the program.

Flags take one or two dashes and must precede the package. Go's build flags are passed through, except -n and -race, which have the meanings below. The first use of a Go release prepares a toolchain in DistGear's cache, which takes minutes. Programs run only on Linux, on amd64 or arm64; arm64 is tested only under QEMU. On macOS, use -at.

Local runs: Unless GOMAXPROCS is set, the processes divide the machine's cores among themselves. Without -hub, -paged or -memory, the program runs as plain Go if -n is 1 or if it starts no goroutines.

-home, -spread and -repeat take comma-separated lists of functions (main.worker), packages, source positions (main.go:31), or "all". -paged takes a list of package-level maps (main.customers), or of the types that their values point to (main.Customer).

If a member dies, its goroutines resume from checkpoints in other processes. On SIGTERM, a member hands its goroutines over and exits. To list the members, run "pgrep -af distgear-member". Checkpointing pauses while it costs more than a tenth of a member's time, unless -survive is always. If a member dies just after a goroutine has used a socket or a child process, the program exits, unless -repeat lists that goroutine.

Machines: -hosts runs a member on each listed machine, given as [USER@]HOST[:PORT]. It uses your ssh command, which must connect without a prompt. Nothing is installed on the hosts, and no port is opened: each build is sent once and cached. If a host is lost, DistGear reconnects to it.

-workers sends the program to that many machines running "distgear worker", and waits for them before it starts. It requires -hub, and either the cluster's access token or the "upload" right.

-direct makes workers and other members send their traffic directly to home's machine over TLS. The hub is then used only for discovery and monitoring. Members must be able to reach home on a free port that it chooses, or at the address in DISTGEAR_FORWARD. If they must dial a different address, set DISTGEAR_ANNOUNCE. With -at, -direct is the default.

With -hub, other machines can also join by running the same executable from "distgear build". If each machine builds its own, all must use -trimpath. On every machine, paths refer to home's files, except within the directories listed in -local.

Jobs: -at runs home on another machine, as a job that continues after this command exits or is interrupted. That machine connects to the hosts, and paths refer to its files. The job receives only the environment variables and files that you list in -env and -send. -detach returns as soon as the job has started, and prints its name for use with "distgear attach" and "distgear jobs".

Copies: If distgear.yaml lists roots, the program runs as copies instead. Each copy runs main, and all share the roots. With -hub, the hub stores the state, and copies on other machines can share it too.

Tests: -test runs your end-to-end tests against the front, a proxy for all copies, and returns their exit code. The front also listens on the server's own TCP ports, so the arguments need no {copy}. During the tests, -faults terminates and restarts copies: stop sends SIGTERM, kill sends SIGKILL, and restart restarts every copy in turn. These faults wait until their copy has no request or connection, or choose another copy; cut kills a copy in the middle of a request. The exit code is 1 if a copy exits on its own or fails to restart, and 4 if the tests pass but no fault was injected or only one copy was used.

For the differences from Go, see https://github.com/distgear/distgear/blob/main/docs/reference/differences.md`,
		example: `  distgear run -n 4 ./cmd/render -size 2000
  distgear run -n 3 -explain -spread main.worker main.go
  distgear run -copies 3 . '127.0.0.1:808{copy}'
  distgear run -copies 3 -faults stop,kill,restart -test 'go test ./e2e' . 127.0.0.1:8080
  distgear run -hosts a,b,c ./cmd/render
  distgear run -at a -hosts b,c -send scenes -detach ./cmd/render scenes
  distgear run -hub nats://h1.example:4222 -workers 8 -direct ./cmd/render`,
		flagGroups: []flagGroup{
			{"Flags for local runs (these also apply to machines and jobs)", "processes explain home spread survive repeat c-anywhere paged memory"},
			{"Flags for machines", "hosts allow-missing host-dir hub cluster name workers members role direct durable local common commands"},
			{"Flags for jobs", "at detach dir env send fetch"},
			{"Flags for copies", "copies front"},
			{"Flags for tests", "test strict timeout faults seed race verify"},
		},
	},
	"build": {
		short: "Build an executable that runs alone, on several machines, or as a copy",
		long: `Builds a program as "go build" does, with the same flags. Without a hub, the executable runs as the plain program, unless paged or memory is set. If DISTGEAR_HUB is set, it is one process of a program run at that hub. The first process to start is home and runs main; the others are members. SIGTERM or Ctrl-C asks a member to leave, and a second signal kills it.

If distgear.yaml lists roots, the executable is one copy of a server instead. Each copy runs main and receives its own signals. The copies share a state at the hub, which outlives them, and they may be different builds.

All processes of a program run need the same build. Do not strip or compress the executable. It is built for Linux, even on macOS, and GOARCH selects amd64 or arm64. The first build for another platform also compiles distgear for it, which takes minutes.`,
		variables: []variableGroup{
			{"The executable finds its hub with", "hub cluster token tls credentials name"},
			{"A program run also reads these variables, which override the values of the build", "run role members workers durable patience direct forward announce modes survive repeat grace losses local common commands c_anywhere paged memory"},
			{"A copy reads DISTGEAR_DURABLE, DISTGEAR_PATIENCE, DISTGEAR_FORWARD, DISTGEAR_ANNOUNCE, DISTGEAR_MODES, DISTGEAR_GRACE and DISTGEAR_MEMORY, and also", "state lease probe watchdog"},
		},
		example: `  distgear build -o render ./cmd/render
  DISTGEAR_HUB=nats://h1.example:4222 DISTGEAR_ROLE=member ./render
  DISTGEAR_HUB=nats://h1.example:4222 DISTGEAR_MEMBERS=1 ./render -size 2000`,
		flagGroups: []flagGroup{
			{"Flags for the executable", "output explain home spread survive repeat c-anywhere paged memory"},
			{"Flags for machines", "local common commands"},
			{"Flags for tests", "race verify"},
		},
	},
	"attach": {
		short: "Follow a job's output and return its exit code",
		long: `Prints a job's output so far, and follows it until the job ends. On a terminal, it also shows the progress. JOB is HOST/NAME, as printed by "distgear run -at", or NAME for a job on this machine.

The exit code is the program's, even long after it has ended. It is 4 if the job is lost, or if this command ends before the job does. Ctrl-C ends only this command. If the connection breaks, the command reconnects and resumes where it stopped.`,
		example: `  distgear attach a/render >result.txt`,
	},
	"jobs": {
		short:   "List and manage the jobs on your hosts",
		long:    `Lists the jobs that you started with "distgear run -at" or "distgear run -detach". It queries their hosts over ssh, and needs no hub. A job is starting, running, waiting for disk space, done, failed, stopped or lost. It is kept until you remove it.`,
		example: `  distgear jobs --at a,b`,
	},
	"jobs show": {short: "Show a job's state, directory, progress and absent hosts"},
	"jobs add": {
		short:   "Add hosts to a running job",
		long:    `Makes the job's home process connect to more hosts, which are written as for "distgear run -hosts". The command returns when they have joined, and reports those that cannot. A host that the job already has gets no second member, but is redialed immediately if it is absent.`,
		example: `  distgear jobs add a/render d,e`,
	},
	"jobs fetch": {
		short:   "Copy a job's results to this machine",
		long:    `Copies files and directories from the job's working directory. Without PATHS, it copies everything that the job created or changed. If a file on this machine is newer, it is not replaced, and the exit code is 1. If the job is not done, the files are copied as they are, and the exit code is 4.`,
		example: `  distgear jobs fetch a/render frames --to ~/Movies`,
	},
	"jobs stop": {
		short: "Stop a job",
		long:  `Sends SIGTERM to the job's program, kills it if it does not exit, and returns when it has ended. The job's output and files are kept.`,
	},
	"jobs remove": {
		short: "Delete a job that has ended, with its output and files",
		long:  `Deletes an ended job's output and files on its host, which frees its name. A working directory that was given with -dir is kept.`,
	},
	"worker": {
		short: "Run programs that are sent to this machine through a hub",
		long: `Waits at a hub for a program run whose name matches --run, and that requests workers with "distgear run -workers". The worker downloads the program from the hub, verifies its hash, runs it as a member, and waits again. It serves one run at a time, with all of the machine's processors.

A program runs with all privileges of the worker's user. Anyone who has the cluster's token or the "upload" right can therefore use this account. The worker itself needs the token or the "join" right.

On SIGTERM or Ctrl-C, the worker exits as soon as its member has handed over its goroutines, for which it has DISTGEAR_GRACE (25s by default). A second signal kills both.`,
		example: `  distgear worker --hub nats://h1.example:4222 --run 'render*'
  distgear worker --run '*' --name gpu-3 --dir /var/cache/distgear`,
	},
	"test": {
		short: "Run Go tests as several processes",
		long: `Runs "go test", with its flags, output and exit code. The tests of each package run as several processes on this machine. Results are not cached. The roots in distgear.yaml are ignored; to test copies, use "distgear run -copies 3 -test COMMAND".

Short goroutines usually stay at home, but -spread all sends them to other processes too. -explain implies -v, without which Go would hide the explanation. Go's flags -c, -o, -exec and -fuzz are not supported. If a test has a flag with the same name as one of this command, pass it after -args.`,
		example: `  distgear test -n 3 ./...
  distgear test -n 3 -spread all -run TestQueue -v ./queue`,
	},
	"init": {
		short: "Generate the settings for running a server as copies",
		long: `Writes the settings for running a server as copies to distgear.yaml in the working directory, with a reason beside each line. It takes Go's build flags.

With -test, it builds the server and runs two copies with the given arguments. It runs the test command against them, observes which memory the requests change, and refines the settings until nothing changes outside the roots. Then it kills and stops the copies to verify failover. The test command runs several times. No hub is used.

With -run, it only verifies that the copies join and fail over. Without either flag, it only reads the source, and its result is unverified.

It chooses:

  roots       the variables that requests change, their locks, and generated keys
  active      all if every copy may serve; one if the server is correct only in one process
  shutdown    always own
  own         sets of connections, and flags such as closed
  shared      fields that lead to state, and queues of accepted work
  settings    fields that only startup sets
  inherit     the timers, goroutines and cleanups that a successor takes over
  join        a later point, if startup changes the state after the first Accept

It also proposes state, hidden and accept, unless the file has them.

It prints the problems that no setting fixes, and repeats them in the file. "distgear check" then fails, and "distgear build" warns, until you change the source or list those findings in accept.

The exit code is 0 if the remaining problems arise only in a failover, and 1 if others remain. It is also 1 if the copies failed their trial; the settings are then printed instead of written. The exit code is 2 if the file exists, and 3 if the package cannot be read or built.`,
		example: `  distgear init -test 'go test ./e2e' ./cmd/server -listen :8080
  distgear init -run ./cmd/server
  distgear init -print -tags postgres ./cmd/server`,
	},
	"check": {
		short: "Report how a Go program will behave as several processes or copies",
		long: `Analyzes packages, and their imports from the same module, without running them. In other modules, it reports plugins and the go statements that the packages can reach. It takes Go's build flags and ignores test files. Each finding has a position and one of these kinds:

  may migrate  goroutines that may move to other processes; "travels" in JSON
  home         goroutines that stay where they are started, and why
  differs      values that differ between processes, such as os.Getpid
  unused       an entry of home, spread or repeat that matches no go statement
  luck         code that is correct only with lucky scheduling
  refused      plugins, and timers that are sent over channels

For each go statement that may migrate, it reports whether its goroutines would survive the loss of their process, and which lines would make them unrecoverable. This analysis follows calls into all modules, and reports what is possible. Only a run shows whether checkpoints cost too much.

Otherwise the command looks only at types, and reports nothing when in doubt. It does not read assembly or linknames, some of which keep a whole program at home. Whether a goroutine migrates is decided at run time, by what it holds and what moving it gains. To see what happens, use "distgear run" with -explain or -race.

If distgear.yaml lists roots, or with -as-copies, it reports instead where a server would misbehave as copies. Besides differs, luck and refused, the kinds are then:

  shared  a root, or a field of one, that all copies share
  own     a field that stays per-copy, and why
  root    a suggestion for roots, as "distgear init" chooses them
  wrong   code that is correct only in one process, such as a private ID counter
  lost    something that does not survive a crash or failover, such as a timer

Findings that the key accept in distgear.yaml lists, as CODE or CODE:NAME, have the kind accepted.

With -hub, it also builds the server and compares it with the state at that hub. No code of the server runs, and the state is not changed. The last finding is compatible, incompatible (with all reasons), or new if there is no such state.

In a program that uses the library, it checks the handlers of durable events instead, and everything that they call. These findings have the kind wrong, and one of these codes:

  clock      time.Now, time.Sleep or a timer
  random     a random number or ID
  race       a value that depends on which goroutine comes first
  order      a value that depends on map iteration order
  effect     a request, a file, a shared object or the like, outside a step
  suspended  a loop, an effect or a crash that follows ErrSuspended

The comment "//distgear:accept CODE REASON" accepts such a finding. "go vet -vettool=$(which distgear) ./..." reports the same findings, and also reads test files.

The exit code is 1 if there is a finding of the kind luck, wrong, lost, refused or incompatible. It is 3 if the hub does not respond, if the packages cannot be read or have type errors, or if a name in roots, own, shared, settings or join matches nothing.`,
		example: `  distgear check ./...
  distgear check -as-copies ./cmd/shop
  distgear check -hub nats://h1.example:4222 ./cmd/shop
  distgear check -json -tags postgres ./cmd/render`,
	},

	"demo": {
		short: "Demonstrate a deployment, a rollback and a crash on this machine",
		long: `Starts a hub and three worker processes on this machine, for 15 seconds. It shows a successful deployment, one that is rolled back, and what happens to plans when a process is killed.

With --durable, it kills the process that owns a durable event, once in the middle of a plan and once during a rollback. Another process resumes the run.

Each phase checks its result. The command fails if any check fails.`,
	},
	"hub": {
		short: "Start a hub and its gateway",
		long: `Runs a hub, which nodes connect to, and a gateway. When it is interrupted, it gives requests in flight 2 seconds to finish, and leaves the cluster.

Nodes join by setting DISTGEAR_HUB to the first URL that the command prints. Shared data is stored in --dir, by default in CLUSTER.distgear, and survives a restart. With --dir :memory: it ends with the hub. A hub on port 0 or with --peers has no default directory, and without one its nodes refuse durable work.

For failover, run three hubs. Give each its own --name, --listen, --http, --route and --dir, and give all of them the three routes in --peers. Give nodes the comma-separated URLs of all three. If a hub has lost its directory or machine, restart it with the same name, and the others will bring it up to date.

To use an existing NATS cluster, pass its nats:// URLs to --listen, and omit --route, --peers and --dir.`,
		example: `  distgear hub --dir /var/lib/distgear
  DISTGEAR_TOKEN=secret distgear hub --tls certs/hub --listen 0.0.0.0:4222 --http 0.0.0.0:8422`,
		flagGroups: []flagGroup{
			{"Flags for names and addresses", "listen http cluster name"},
			{"Flags for storage", "dir memory-budget program-memory retain-bytes"},
			{"Flags for failover and upgrades", "route peers ttl max-level"},
			{"Flags for security", "rights tls-optional origin"},
		},
	},
	"programs": {
		short: "List, show and stop program runs",
		long:  `Lists the program runs at the hub whose names begin with PREFIX: first those that are running, then those that ended in the last hour, and then the standing workers. With --json, each line is a program run or, if it has the field "patterns", a worker.`,
		example: `  distgear programs show render --watch
  distgear programs stop render --reason "wrong input"`,
	},
	"programs show": {
		short: "Show a program run: its progress, processes, go statements, locks and timeline",
		long:  `Shows the current program run with this name, or else the last one: its progress, processes, go statements, locks and timeline. --json adds the load of the last few minutes, and the goroutines of each go statement by process.`,
	},
	"programs stop": {
		short: "Stop a program run",
		long:  `Ends all processes of a program run immediately, with exit code 2. Deferred calls and signal handlers do not run. The home process prints who stopped the run, and why.`,
	},
	"state": {
		short: "List, show, edit, export and delete the state that copies share",
		long:  `Lists the states at the hub. A state is everything that is reachable from the roots of a server. It stays at the hub after all copies have exited.`,
	},
	"state list": {short: "List states"},
	"state show": {
		short: "Show a state as JSON",
		long: `Shows a consistent snapshot of the state, or of the part at PATH, as JSON. PATH is a root, followed by fields, indexes and keys as in Go. The PATH distgear.inherit lists the work that copies inherit from each other.

A response is limited to about 256 KiB. "$omitted" marks what is left out, and standard error lists the commands that show the rest. With --json, the result is an object with the fields "value" and "omitted".

A value that distgear.yaml lists in hidden is shown as "$hidden". With only the "observe" right, the result has only fields, types and lengths.`,
		example: `  distgear state show shop 'srv.sessions[anna]'`,
	},
	"state search": {
		short: "Search the keys and values of a state",
		long: `Prints the path of each key and value that contains TEXT, ignoring case, followed by a tab and the matching part of the value. A number must match TEXT exactly. With PATH, only what is reachable from PATH is searched.

The hub searches in short steps, between which the copies keep serving. Standard error reports whether the search is complete. It needs the "look" right, is audited as a read, and skips hidden values.`,
		example: `  distgear state search shop anna@example.com
  distgear state search shop 1042 srv.pending`,
	},
	"state sizes": {
		short: "List the sizes of the fields of a state",
		long: `Adds up the bytes that are reachable from each field, and lists the largest first. [*] stands for all entries of a collection. An object that is reachable from several fields counts toward the first.

Large collections are estimated from samples, and marked with "about". --exact reads all values instead, in short steps between which the copies keep serving. Hidden values are not counted.`,
		example: `  distgear state sizes shop srv.sessions --exact`,
	},
	"state copies": {
		short: "List the copies of a state",
		long: `Lists each copy with its host, its server's process ID, its version, a digest of its executable, its role and its start time. The role is joining, serving, active, standby, draining or retired. A copy that is frozen or cut off is marked as silent.

When the hub restarts, it forgets the copies that have ended.`,
	},
	"state set": {
		short: "Change a value in a state",
		long: `Sets the value at PATH, or adds a map entry, and prints the old and new values. The copies pause briefly, outside their critical sections. The command also works while no copy is running.

VALUE is JSON, as "distgear state show" prints it. A string needs no quotes unless it looks like JSON. Put -- before a negative number. Fields that an object omits keep their values. A slice or map gets exactly the given elements.

If the path or type is wrong, nothing changes. If a condition does not hold, nothing changes and the exit code is 3.`,
		example: `  distgear state set shop 'srv.carts[anna].note' fragile --dry-run
  distgear state set shop 'srv.stock[tea]' 12 --if 0 --reason 'counted again'
  distgear state set shop 'srv.carts[anna]' '{"total": 0, "items": []}'
  distgear state set shop srv.prices --file prices.json`,
	},
	"state delete": {
		short: "Delete a map entry or a slice element",
		long: `Deletes the entry or element at PATH, and prints it. Later elements of a slice move up. PATH may also name an element of a list.List or, while no copy is running, a value in a channel's buffer.

A queue may advance while you type. With --if, the command deletes only the element that you saw.`,
		example: `  distgear state delete shop 'srv.sessions[K3QF]'
  distgear state delete shop 'srv.pending[0]' --if '{"id": 1042}'`,
	},
	"state locks": {
		short: "List long-held locks, and those that move most between copies",
		long: `Lists the locks of a state. The first table appears if a goroutine has held a shared lock, or waited for one, for over a second. It lists the holders, with the line of their Lock call and what they are doing, and the waiters in all copies. With --json, this table requires --held.

The second table counts how often a copy had to request a lock, an atomic value or a channel from the hub, since the hub loaded the state. The same field in all values of a type is one item.`,
	},
	"state handover": {
		short: "Make a standby the active copy",
		long: `Makes a standby the active copy of a server that was built with "active: one". The active copy finishes its requests, closes its connections, and restarts as a standby. The most recently started standby takes over. New connections wait in the meantime.

The command fails unless a standby is ready, and returns when that copy is serving.`,
	},
	"state export": {
		short: "Export a state as JSON Lines",
		long: `Writes a consistent snapshot of a state to standard output as JSON Lines, while its copies keep serving. The file contains every value, including hidden ones, so protect it like a backup. The command needs the "operate" right, and is audited.

The file is complete only if the exit code is 0. Progress is written to standard error.`,
		example: `  distgear state export shop > shop.jsonl
  distgear state export shop | jq -c 'select(.key == "anna")'`,
	},
	"state import": {
		short: "Create a state from an export",
		long: `Reads the output of "distgear state export" from standard input, and creates a state from it. The name must be unused. Copies can join once the command has finished, and then inherit the work of the exported state's copies.

A file that is truncated, or in which a value does not fit its type, is rejected with a line number, and nothing is stored. So is a file with more or fewer lines than the export wrote, unless you pass --edited. The command needs the "operate" right, and is audited.`,
		example: `  distgear state import shop < shop.jsonl
  jq -c 'select(.key != "anna")' shop.jsonl | distgear state import staging --edited`,
	},
	"state drop": {
		short: "Delete a state",
		long:  `Deletes a state that has no copies. Only an export or a backup can restore it. The next copy creates a new state from its startup values.`,
	},
	"nodes": {
		short: "List nodes",
		long: `Lists the members of the cluster whose names begin with PREFIX, and then those that recently left or were lost, each group newest first.

Further tables list the processes of program runs and the standing workers, if there are any. --json and --watch list only nodes; "distgear programs" also has those flags.`,
		example: `  distgear nodes --handles deploy --watch`,
	},
	"certs": {
		short: "Create TLS certificates for hubs, nodes and users",
		long: `Creates a certificate authority in DIR/ca, a directory DIR/hub for all hubs and gateways, and a directory for each name in --node, and prints these directories. Give a process its directory with --tls or DISTGEAR_TLS. The hubs' certificate is also valid for localhost.

Run it again to add nodes or hosts, or to renew. An existing directory keeps its key and its hosts. The authority is never replaced. Running processes pick up changed files without a restart.`,
		example: `  distgear certs certs --hub h1.example,h2.example,h3.example --node worker
  distgear certs certs --node anna
  distgear certs certs --renew`,
	},
	"backup": {
		short: "Back up a running cluster, once or continuously",
		long: `Copies shared objects, durable runs, tasks, schedules and the states of copies, while the cluster keeps working. It connects to the hub as a node does, not to a gateway, and needs the "backup" right. With --dir, it backs up a program that has Config.Dir and no hub.

With --follow, it keeps a continuous backup for point-in-time restores, until it is interrupted. DEST is a directory or s3://BUCKET/PATH. S3 is configured as for the AWS tools: by AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the shared credentials file or a role, and by AWS_REGION and AWS_ENDPOINT_URL.

Without --follow, it writes a snapshot to the new local directory DEST, reads it back and records its checksums.

--verify reads all files of a backup and applies its records. The exit code is 1 if the backup is incomplete or damaged.`,
		example: `  distgear backup s3://backups/shop --follow --hub nats://h1.example:4222
  distgear backup /backups/monday --hub nats://h1.example:4222
  distgear backup /backups/monday --verify`,
	},
	"restore": {
		short: "Restore the data directories of one or three hubs from a backup",
		long: `Verifies the backup FROM, copies it to the new directory DIR, and prints the directories to start hubs on. FROM may also be the directory of a single stopped hub, which is how you migrate from one hub to three. FROM is not changed, and no hub has to be running.

From a continuous backup, in a directory or at s3://BUCKET/PATH, it restores the latest point in time, or the one that --at or --before selects. Durable runs and tasks are then paused until you run "distgear executors resume --restored".

With --hubs, DIR gets a subdirectory for each hub. Move each to its machine, and start the hub on it under that name, with any --route and --peers.`,
		example: `  distgear restore /backups/monday restored && distgear hub --dir restored
  distgear restore s3://backups/shop restored --at "2027-01-31 14:30"
  distgear restore /var/lib/distgear three --hubs h1,h2,h3`,
	},
	"ready": {
		short: "Check that a hub or a copy is ready",
		long: `Succeeds if the hub behind the gateway has an up-to-date replica of the ledger, and one of the hubs is the writer. With three hubs, stop one only while both others are ready. With several gateways, the command succeeds only if all are ready.

The exit code is 1 if the hub is not ready, and 5 if its gateway does not respond.`,
		example: `  distgear ready --wait 10m --gateway https://h1.example:8422`,
	},
	"console": {
		short: "Open the web console in a browser",
		long: `Prints the address of the gateway's console, and opens it with $BROWSER or the default browser. If the gateway requires a token, the page asks for it.

With --dir, the command serves the console itself until you interrupt it, and prints the token to sign in with.`,
	},
	"doctor": {
		short: "Check the hub, its ledger, the nodes and their work",
		long: `Checks the cluster. It reports durability, replicas, standbys, versions and clocks, and how to fix each problem (✗). A note (·) describes something that may be intended, such as a single hub.

It also reports stuck or parked runs, work without a handler or worker, a backlog that has not advanced for 30 s, hanging tasks, durable tasks that failed permanently, runs that ended without taking a signal, and a hub without space for ended runs. A step that has waited less than 30 s for a worker is only a note.

For the states of copies, it reports stuck locks, crash loops, a state without a copy or a standby, slow confirmations, and a state that only grows.

The command fails if it finds a problem.`,
	},

	"login": {
		short: "Sign in to a gateway",
		long: `Reads a token from the terminal or standard input, verifies it at the gateway, and saves it together with --tls in the user's configuration directory. Without a token, the certificate in --tls signs in.

Later commands use the login for this gateway only, unless flags or the environment give other credentials. A login does not select the gateway; set DISTGEAR_GATEWAY for that.`,
		example: `  distgear login --gateway https://h1.example:8422 --tls certs/anna`,
	},
	"logout": {short: "Remove the saved login for a gateway"},
	"whoami": {short: "Show your name and rights at a gateway"},
	"quarantine": {
		short: "List what has made the hub's ledger panic",
		long:  `Lists what has made the ledger panic. Such a panic is a bug in DistGear. The hub survives it, and quarantines the cause after a second panic: it refuses the operation, parks the task or run, or freezes the object. A quarantine lasts until you lift it.`,
	},
	"quarantine show": {short: "Show a quarantine with the stack trace of its panic"},
	"quarantine lift": {
		short: "Lift a quarantine",
		long:  `Accepts the operation again, retries the task or run, or unfreezes the object. Upgrade the hubs first: if the bug is not fixed, the ledger panics twice more, and a new quarantine begins.`,
	},
	"keys": {
		short: "List encryption key IDs and the data that depends on each key",
		long:  `Lists which nodes have each key, and how many unfinished runs and tasks, schedules, and ended runs and tasks need it. Stored replies count as ended. "none" stands for unencrypted data. The command reads everything that the hub retains, and needs no key.`,
	},
	"keys new": {
		short:   "Generate a key for encrypting values",
		long:    `Writes a random key for encrypting values to standard output. Give it, or the path of its file, to the nodes in DISTGEAR_ENCRYPTION_KEYS. The hub does not need it.`,
		example: `  distgear keys new > keys`,
	},
	"keys reseal": {
		short: "Re-encrypt waiting runs with the gateway's first key",
		long:  `Migrates unfinished durable runs from other keys, or from none, to the first key of the gateway's node, which must also have the old keys. No run is woken. The command can be interrupted and repeated.`,
	},
	"token": {
		short:   "Create an access token and its entry for the rights file",
		long:    `Creates an access token. It writes the entry for the rights file, which contains only a hash, to standard output, and the token to standard error.`,
		example: `  distgear token anna --may operate >> rights.yaml`,
	},
	"audit": {
		short: "List operator actions, newest first",
		long:  `Lists operator actions, newest first. With --reads, it lists who has read the values of which state, object, run or task. A gateway records a client's reads of each of these once in ten minutes, and never records a key or a value.`,
	},

	"raise": {
		short: "Raise an event to start a workflow, and wait for its result",
		long: `Raises an event with the given input, or with standard input for "-". Progress is written to standard error, and the result to standard output. An interrupt or --timeout ends the wait, but not the run.

Input with a field that the event does not have is rejected, as is missing input unless the event takes none. Use --lenient for another version of the event, and null for the zero value.`,
		example: `  distgear raise deploy '{"release": "v1"}'
  distgear raise deploy --async --id release-42 - < input.json
  distgear raise reindex '"page-7"' --async --debounce page-7 --quiet-for 5s`,
	},
	"runs": {
		short: "List, show and manage workflow runs",
		long:  `Lists the newest workflow runs. The subcommands search, show and manage runs.`,
	},
	"runs list": {
		short: "List runs, newest first",
		long: `Lists durable runs, and other runs that nodes still remember, newest first. Durable runs that ended before the latest 10 000 come last, ordered by their end times.

With --watch, the newest comes last, followed by a line whenever a run begins, changes state or ends. The command polls the newest --limit runs once a second.`,
		example: `  distgear runs list --label customer=ann --state failed --since 3d`,
	},
	"runs show": {short: "Show a run: plans, input, result and journal"},
	"runs watch": {
		short: "Follow a run until it ends",
		long:  `Follows a run until it ends, and prints a line for each change. The command fails unless the run ends OK.`,
	},
	"runs cancel": {
		short: "Cancel runs and undo their plans with rollback",
		long:  `Cancels the runs with the given IDs, or all that match the filters, as for "runs retry", and undoes their plans with rollback. Finished plans are undone only if the event has Rollback. A run that would leave a step whose Undo was never called is parked, unless its event has KeepEffects; "runs rollback" or "runs keep" then ends it.`,
	},
	"runs rollback": {
		short: "Undo the steps of failed runs that are parked, and end them",
		long:  `A failed run is parked if it leaves a step whose Undo was never called, and its event has not chosen what to do. This command undoes its plans, the last one first and back to a pivot. The run then ends with its error. It selects runs as "runs retry" does, and needs a node that handles the event.`,
	},
	"runs acknowledge": {
		short:   "Confirm that you have seen the signals that runs have ended without",
		long:    `A run that ends without taking one of its signals has the label distgear:signals=untaken. It is kept, and "distgear doctor" fails, until you acknowledge, retry or delete it. "runs show" lists the signals with their values. The command selects runs as "runs retry" does.`,
		example: `  distgear runs acknowledge order-17 --reason "refunded by hand"`,
	},
	"runs keep": {
		short: "End failed runs that are parked, and leave their steps done",
		long:  `Ends the same runs as "runs rollback", but undoes nothing. A run ends with its error, and "runs retry" can resume it later.`,
	},
	"runs retry": {
		short: "Resume parked, stuck and failed runs",
		long: `Retries the runs with the given IDs, or all that match the filters. A parked run is adopted; if that could repeat or skip a step that was already sent, it needs --force. A stuck step is retried. A failed run resumes under the same ID: it keeps the steps that are still done, and repeats those that failed or were undone.

The command reports each run that it skips, with the reason, and does not wait for the runs to end. If it is interrupted, repeat it with the same --reason. The exit code is 1 if a run could not be repaired, and 3 if one of the IDs was skipped.`,
		example: `  distgear runs retry order-17
  distgear runs retry --event order --state failed --state rolled-back --since 2h --reason "the bank is back"`,
	},
	"runs delete": {
		short: "Delete ended runs and their data",
		long: `Deletes the ended runs with the given IDs, or all that match the filters, together with their children. This cannot be undone. A deleted ID can be raised again, and then runs again. The hubs erase the data from their files within 15 minutes; backups keep it until they expire.

The exit code is 3 if nothing matches or one of the IDs was skipped. It is 1 if another run was skipped, for example because it has not ended.`,
		example: `  distgear runs delete --label customer=ann --dry-run
  distgear runs delete --label customer=ann --reason "erasure request 4711"`,
	},
	"runs resolve": {
		short:   "Resolve the stuck steps of many runs",
		long:    `Applies "runs undo" to each stuck step of the runs with the given IDs, or of all that match the filters.`,
		example: `  distgear runs resolve done --state stuck --step refund --reason "refunded by hand"`,
	},
	"runs undo": {
		short: "Resolve a step whose undo keeps failing",
		long: `Resolves a step whose undo keeps failing. Until you decide, the undo is retried with a backoff from 5 s to 10 min, unless its failure is permanent. The decisions are:

  retry  retry the undo now
  skip   leave the step as it is
  done   the step was undone by hand`,
	},
	"runs signal": {
		short: "Send a signal to a durable run",
		long: `Sends a signal to a durable run, with the given JSON, or with standard input for "-". The run keeps the signal until its handler receives it.

JSON with a field that the handler does not read is rejected, unless you pass --lenient. If no handler has decoded such a signal yet, it is sent, and parks the run.`,
		example: `  distgear runs signal order-17 paid '{"amount": 12.50}' --id payment-9
  distgear runs signal cart-ann add '"tea"' --raise cart --wait 10s`,
	},
	"runs approve": {
		short:   "Approve or reject a durable run's request",
		example: `  distgear runs approve release-42 production --no --comment "after the holidays"`,
	},
	"runs adopt": {short: "Resume a parked run with the current version of its handler"},
	"runs fork": {
		short: "Start a new run from a step of an earlier one",
		long: `Starts a run from the journal of another run, which must have ended or be parked. STEP (or PLAN/STEP), the steps after it, and those that were not OK run again. The other steps keep their results. If they can be undone, they belong to the new run alone: a parked original ends, and cannot be retried.

The new run has the input of the earlier one, unless JSON is given. With another input, it asks again for each approval.`,
	},
	"runs terminate": {
		short: "End durable runs immediately, without undoing anything",
		long:  `Ends durable runs immediately, without undoing anything. It selects runs as "runs retry" does.`,
	},

	"pause": {
		short: "Pause an event, an action or a key",
		long: `Holds back durable runs, their steps and durable tasks in the whole cluster, until "distgear resume". Pass --event, --action or --key, or one of the first two with --key.

New work is accepted, and waits. Attempts that have begun continue, and timeouts keep running. Calls, and runs and tasks that are not durable, are never paused. A name or key that the cluster does not know is rejected, unless you pass --force.`,
		example: `  distgear pause --event order --reason "bad deploy"
  distgear pause --action charge --key ann --dry-run`,
	},
	"resume": {
		short: "Resume a paused event, action or key",
		long:  `Ends the pause that has exactly these flags. The exit code is 3 if there is none.`,
	},
	"pauses": {
		short: "List paused events, actions and keys",
		long:  `Lists the pauses, and how many runs and tasks each holds back. "distgear executors" shows paused executors.`,
	},

	"schedules": {
		short: "List and manage schedules",
		long: `Lists the schedules whose names begin with PREFIX: the event or action, due times, the policy for missed times, and the run or task that blocks a schedule that allows no overlap.

Schedules of durable events are named NAME, and those of executors EXECUTOR/NAME.`,
	},
	"schedules show":   {short: "Show a schedule"},
	"schedules pause":  {short: "Pause a schedule; its times are skipped"},
	"schedules resume": {short: "Resume a schedule; skipped times stay skipped"},
	"schedules remove": {short: "Delete a schedule; its runs and tasks are kept"},
	"schedules run": {
		short: "Start a run or task of a schedule now",
		long:  `Starts a run or task of a schedule now, even if the schedule is paused, and prints its ID. The schedule's times do not change. The command fails while a schedule that allows no overlap is blocked.`,
	},

	"boards": {
		short: "List and manage blackboards",
		long:  `Lists the blackboards whose names begin with PREFIX: state, finished steps, hypotheses, offers, workers, and the controller's node.`,
	},
	"boards show": {short: "Show a board: its best hypotheses, its agenda, and the end of its trace"},
	"boards trace": {
		short: "List what has happened on a board",
		long:  `Lists the retained records of the trace, oldest first: events, the offers that they triggered, and the ratings and outcomes of those offers.`,
	},
	"boards why": {
		short: "Explain a hypothesis",
		long:  `Lists the steps and events that led to the latest change of the hypothesis ID, such as 17.2, oldest first.`,
	},
	"boards pause":  {short: "Pause a board; running actions continue"},
	"boards step":   {short: "Pause a board, and run its best offer"},
	"boards resume": {short: "Resume a paused or stopped board, and retry its failed offers"},
	"boards stop":   {short: "Stop a board; its agenda is kept"},

	"executors": {
		short: "List, pause and resume executors",
		long: `Lists the executors whose names begin with PREFIX: their tasks by state, how long the oldest ready task has waited, throughput in tasks per second, and workers.

A durable executor is stored in the ledger. A fast one is in the memory of the node that is shown after the @.

A second table lists the events and actions that have limits: the limits in force, how many runs or attempts have been admitted, how many are waiting, and how long the first has waited.`,
	},
	"executors pause":  {short: "Pause an executor; running tasks continue"},
	"executors resume": {short: "Resume a paused executor, or all that a restore has paused"},
	"tasks": {
		short: "List and manage the tasks of an executor",
		long:  `Lists the tasks of an executor, as "tasks list" does. The subcommands show and manage tasks.`,
	},
	"tasks list": {
		short: "List tasks, newest first",
		long:  `Lists the tasks of an executor, or those whose IDs begin with ID-PREFIX, newest first. Ended tasks are listed as long as the executor retains them.`,
	},
	"tasks show": {short: "Show a task: attempts, input and result"},
	"tasks retry": {
		short: "Retry parked or failed tasks",
		long:  `Retries the parked or failed tasks with the given IDs, or all that match the filters. It reports each task that it skips, and does not wait for the tasks to end. The exit code is 1 if a task could not be repaired, and 3 if nothing matches or one of the IDs was skipped.`,
		example: `  distgear tasks retry mail welcome-17
  distgear tasks retry mail --state failed --action send --since 2h --reason "the server is back"`,
	},
	"tasks cancel": {
		short: "Cancel tasks",
		long:  `Cancels the tasks with the given IDs, or all that match the filters, as for "tasks retry".`,
	},
	"tasks delete": {
		short: "Delete ended tasks and their data",
		long:  `Deletes the ended durable tasks with the given IDs, or all that match the filters. It has the effects and exit codes of "runs delete".`,
	},
	"tasks park": {short: "Hold a task back until it is retried or cancelled"},

	"objects": {
		short: "List shared objects",
		long: `Lists the shared objects whose names begin with PREFIX: kind, size, and the nodes that use them.

Running programs are named distgear.program/NAME. A second table shows their memory: the objects that the processes share, the entries of paged maps that are resident at home or evicted to disk, the entries loaded from disk per second (faults), and home's last garbage collection. A third table shows the maps that the hub keeps on disk, with their faults since the hub started and per second. Rates cover the last five seconds.`,
	},
	"locks": {
		short: "List locks and deadlocks",
		long:  `Lists the locks whose names begin with PREFIX: the holders, how long they have held the lock, and the waiting nodes. It also reports goroutines that wait for each other's locks.`,
	},
	"spaces": {
		short: "List tuple spaces, and read their entries",
		long:  `Lists the tuple spaces whose names begin with PREFIX: their entries, those that workers have claimed, and how many callers are waiting for a match.`,
	},
	"spaces show":  {short: "Show a tuple space"},
	"spaces count": {short: "Count the entries that match a pattern"},
	"spaces read": {
		short: "Read or watch the entries that match a pattern",
		long: `Lists the entries that match every PATTERN, and leaves them in the space. With --watch, it then prints each change of a matching entry, and waits if the space does not exist yet.

A PATTERN is FIELD=VALUE. Instead of =, it may use >, >=, <, <= or ^= (prefix). Quote a pattern with < or >, or the shell will treat it as a redirection. Dots select within objects and lists, and the values of a tuple are named by their positions, starting at 0.

A VALUE is a number, true, false, null, a time with a zone, or else a string. Double quotes force a string: 'id="12"'.`,
	},
	"queues": {
		short: "List queues",
		long:  `Lists the queues whose names begin with PREFIX: length, capacity, and how many callers are waiting for an item or for space.`,
	},
	"queues purge": {
		short:   "Discard the items of a queue",
		long:    `Discards as many items as the queue currently holds, from the front. This cannot be undone. The queue itself is kept, and callers that are blocked on a full queue continue.`,
		example: `  distgear queues purge thumbnails --reason "they name deleted files"`,
	},

	"version":    {short: "Print the version"},
	"completion": {short: "Generate a shell completion script"},
	"help":       {short: "Show help for a command"},
}

// helpGroups are the headings under which the root's help lists the commands. Each has a page in docs/reference/commands.
var helpGroups = []helpGroup{
	{"Unchanged programs", "programs", "run build test check attach jobs programs worker"},
	{"Copies of a server (see also run, build and check)", "copies", "init state"},
	{"Hubs and clusters", "cluster", "hub console nodes doctor quarantine ready backup restore"},
	{"Workflows", "workflows", "raise runs schedules pause resume pauses"},
	{"Tasks", "tasks", "executors tasks boards"},
	{"Shared objects", "objects", "objects locks queues spaces"},
	{"Security", "security", "certs keys token login logout whoami audit"},
	{"Other", "other", "demo version completion help"},
}

type helpGroup struct{ title, page, commands string }

// addHelp gives each command its text and its group.
func addHelp(root *cobra.Command) {
	for _, g := range helpGroups {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for name := range strings.FieldsSeq(g.commands) {
			for _, c := range root.Commands() {
				if c.Name() == name {
					c.GroupID = g.title
				}
			}
		}
	}

	addHelpTexts(root)
}

// helpPath returns the key of a command in helpTexts.
func helpPath(c *cobra.Command) string {
	_, path, _ := strings.Cut(c.CommandPath(), " ")
	return path
}

func addHelpTexts(c *cobra.Command) {
	if t, ok := helpTexts[helpPath(c)]; ok {
		c.Short, c.Long, c.Example = t.short, wrapText(t.long)+describeVariables(t.variables), t.example
		if len(t.flagGroups) > 0 {
			c.SetUsageFunc(func(c *cobra.Command) error { return writeGroupedUsage(c, t.flagGroups) })
		}
	}
	for _, sub := range c.Commands() {
		addHelpTexts(sub)
	}
}

// helpWidth is the maximum width of a line of help, in characters.
const helpWidth = 100

// wrapText wraps the lines of text at helpWidth. Indented lines are left unchanged.
func wrapText(text string) string { return wrapTextAt(text, helpWidth) }

func wrapTextAt(text string, limit int) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, " ") {
			b.WriteString(line)
			continue
		}

		width := 0
		for i, word := range strings.Fields(line) {
			switch n := len([]rune(word)); {
			case i == 0:
				width = n
			case width+1+n > limit:
				b.WriteByte('\n')
				width = n
			default:
				b.WriteByte(' ')
				width += 1 + n
			}
			b.WriteString(word)
		}
		if strings.HasSuffix(line, "\n") {
			b.WriteByte('\n')
		}
	}
	return b.String()
}
