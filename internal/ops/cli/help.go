package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// A helpText is the help of one command. docs/reference/commands.md is generated from these texts.
type helpText struct {
	short   string // a verb and its object
	long    string // optional: the full description
	example string

	flagGroups []flagGroup // optional: replaces the alphabetical list of flags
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

For the differences from Go, with each error message and its remedy, see https://github.com/distgear/distgear/blob/main/docs/reference/differences.md`,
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
		long: `Builds a program as "go build" does, with the same flags. Without a hub, the file runs as the plain program, unless paged or memory is set. With DISTGEAR_HUB set, it is one process of a program run at that hub. The first process to start is home and runs main; the others are members. SIGTERM or Ctrl-C asks a member to leave; a second one kills it.

Besides DISTGEAR_TOKEN, DISTGEAR_TLS and DISTGEAR_CLUSTER, the file reads:

  DISTGEAR_RUN      name of the program run; by default the program's name
  DISTGEAR_ROLE     home, member (waits for home), or by default auto
  DISTGEAR_MEMBERS  number of members that home waits for
  DISTGEAR_WORKERS  number of standing workers that home sends the program to
  DISTGEAR_NAME     name of the process; by default the host name
  DISTGEAR_DURABLE  true keeps the program run in the ledger
  DISTGEAR_DIRECT   true makes members connect to home, at DISTGEAR_FORWARD or DISTGEAR_ANNOUNCE if set
  DISTGEAR_MODES    explain, verify, race; by default as built
  DISTGEAR_PAGED    maps that are kept on disk; by default as built
  DISTGEAR_MEMORY   memory of a process, or off; by default as built
  DISTGEAR_LOCAL    folders that each machine has for itself; by default as built
  DISTGEAR_COMMON   folders that all machines mount; by default as built
  DISTGEAR_COMMANDS programs that may run on any machine; by default as built
  DISTGEAR_C_ANYWHERE packages whose C may run in any process; by default as built
  DISTGEAR_SURVIVE  auto, always or off; by default as built
  DISTGEAR_REPEAT   goroutines whose outside effects may happen twice; by default as built
  DISTGEAR_GRACE    time for a member to hand over its goroutines; by default as built, or 25s
  DISTGEAR_LOSSES   members that a goroutine may lose at one point; by default as built, or 3
  DISTGEAR_PATIENCE how long a durable program run waits for its hub; by default as built, or 10m

With roots in distgear.yaml, the file is instead one copy of a server. Each copy runs main, and gets its own signals. They share a state at the hub, which outlives them, and may be of different builds. Beside DISTGEAR_MEMORY, DISTGEAR_MODES and DISTGEAR_PATIENCE, a copy reads:

  DISTGEAR_STATE    name of the state; by default as built, or the program's name
  DISTGEAR_LEASE    how long the hub waits for a silent copy; by default 9s
  DISTGEAR_PROBE    address at which /readyz says whether the copy can take clients
  DISTGEAR_DURABLE  true refuses a hub that would keep the state only in memory

With "active: one" it also reads:

  DISTGEAR_FORWARD  address for the connections that standbys forward; by default a free port
  DISTGEAR_ANNOUNCE address that standbys dial for that, if it is another
  DISTGEAR_WATCHDOG URL of the server; the active copy is killed if it hangs there

All processes of a program run need the same build. Do not strip or compress the file. The file is for Linux, also on a Mac, and GOARCH chooses amd64 or arm64. The first build for another platform also compiles distgear for it, which takes minutes.`,
		example: `  distgear build -o render ./cmd/render
  DISTGEAR_HUB=nats://h1.example:4222 DISTGEAR_ROLE=member ./render
  DISTGEAR_HUB=nats://h1.example:4222 DISTGEAR_MEMBERS=1 ./render -size 2000`,
	},
	"attach": {
		short: "Follow a job's output and return its exit code",
		long: `Shows what a job has written so far, and follows it to its end. A terminal also gets the progress. JOB is HOST/NAME, as "distgear run -at" has printed it, or NAME for a job on this machine.

The exit code is the program's, also long after its end. It is 4 if the job is lost, or if this command ends before the job does. Ctrl-C ends only this command. If the connection breaks, the command dials again, and goes on where it was.`,
		example: `  distgear attach a/render
  distgear attach a/render >result.txt`,
	},
	"jobs": {
		short: "List and manage the jobs on your hosts",
		long:  `Lists your jobs from "distgear run -at" and "distgear run -detach". It asks their hosts through your ssh, and needs no hub. A job is starting, running, waiting for room on its disk, done, failed, stopped or lost. It stays until you remove it.`,
		example: `  distgear jobs
  distgear jobs --at a,b`,
	},
	"jobs show": {
		short:   "Show a job's state, folder, progress and absent hosts",
		example: `  distgear jobs show a/render`,
	},
	"jobs add": {
		short:   "Give a running job more hosts",
		long:    `Has the job's home dial more hosts, which are written as for "distgear run -hosts". The command returns when they have joined, and names those that cannot. A host that the job has already gets no second member, but is dialled at once if it is absent.`,
		example: `  distgear jobs add a/render d,e`,
	},
	"jobs fetch": {
		short: "Copy a job's results to this machine",
		long:  `Copies files and folders from the job's working folder. Without PATHS, it copies all that the job has made or changed. A newer file on this machine is not replaced, and makes the exit code 1. If the job is not done, the files are copied as they are, and the exit code is 4.`,
		example: `  distgear jobs fetch a/render
  distgear jobs fetch a/render frames --to ~/Movies`,
	},
	"jobs stop": {
		short:   "End a job",
		long:    `Sends the job's program SIGTERM, kills it if it stays, and returns when it has ended. The job's output and files are kept.`,
		example: `  distgear jobs stop a/render`,
	},
	"jobs remove": {
		short:   "Delete a job that has ended, with its output and files",
		long:    `Deletes the job's folder on its host, and so frees its name. A working folder that was given with -dir stays.`,
		example: `  distgear jobs remove a/render a/render-2`,
	},
	"worker": {
		short: "Run programs that are sent to this machine through a hub",
		long: `Waits at a hub for a program run whose name matches --run, and that asks for workers with "distgear run -workers". The worker fetches the program from the hub, checks its hash, runs it as a member, and waits again. It serves one run at a time, with all processors of the machine.

A program runs as the worker's user, and can do all that this user can. So everybody who has the cluster's token or the right upload can use this account. The worker itself needs the token or the right join.

SIGTERM or Ctrl-C ends the worker as soon as its member has handed over its goroutines, for which it has DISTGEAR_GRACE, by default 25s. A second signal kills both.`,
		example: `  distgear worker --hub nats://h1.example:4222 --run 'render*'
  distgear worker --run '*' --name gpu-3 --dir /var/cache/distgear`,
	},
	"test": {
		short: "Run Go tests as several processes",
		long: `Runs "go test", with its flags, output and exit code. The tests of each package run as several processes on this machine. Results are not cached. The roots in distgear.yaml are ignored: "distgear run -copies 3 -test COMMAND" tests copies.

Short goroutines usually stay at home; -spread all sends them to other processes too. -explain implies -v, without which Go would hide the explanation. Go's flags -c, -o, -exec and -fuzz are refused. If a test has a flag with one of the names below, give it after -args.`,
		example: `  distgear test -n 3 ./...
  distgear test -n 3 -spread all -run TestQueue -v ./queue`,
	},
	"init": {
		short: "Generate the settings for running a server as copies",
		long: `Writes distgear.yaml in the working directory, with a reason beside each line. It takes Go's build flags.

With -test, it builds the server and runs two copies with the given arguments. It runs the command against them, observes which memory the requests change, and improves the settings until nothing more changes outside the roots. Then it kills and stops the copies, to see that they fail over. The command runs several times. No hub is used.

With -run, it only sees the copies join and fail over. Without either flag it only reads the source, and its result is unverified.

It chooses:

  roots       the variables that requests change, their locks, and generated keys
  active      all if every copy may serve; one if the server is correct only in one process
  shutdown    always own
  own         sets of connections, and flags such as closed
  shared      fields that lead to state, and queues of accepted work
  settings    fields that only startup sets
  inherit     the timers, goroutines and cleanups that a successor takes over
  join        a later moment, if startup changes the state after the first Accept

Unless the file has them, it also proposes state, hidden and accept.

It prints the problems that no setting fixes, and repeats them in the file. "distgear check" then fails, and "distgear build" warns, until you change the source or list those findings in accept.

The exit code is 0 if the remaining problems arise only in a failover, and 1 if others remain. It is also 1 if the copies have failed their trial; their settings are then printed, and not written. The exit code is 2 if the file exists, and 3 if the package cannot be read or built.`,
		example: `  distgear init -test 'go test ./e2e' ./cmd/server -listen :8080
  distgear init -run ./cmd/server
  distgear init -print -tags postgres ./cmd/server`,
	},
	"check": {
		short: "Report how a Go program will behave as several processes or copies",
		long: `Reads packages, and what they import from their module, without running them. Of other modules it reports plugins, and the go statements that the packages can reach. It takes Go's build flags and leaves out test files. Each finding has a place and one of these kinds:

  may travel  goroutines for which it finds no reason to stay at home; "travels" in JSON
  home        goroutines that stay where they are started, and why
  differs     what each process has for itself, such as os.Getpid
  unused      an entry of home, spread or repeat that matches no go statement
  luck        what is right only by luck of scheduling
  refused     plugins, timers that are sent over channels

Beneath each go statement that may travel, it says whether its goroutines would survive the loss of their process, and names the lines that would make them unrecoverable. For that it follows calls into all modules, and reports what is possible. Only a run shows whether checkpoints cost too much.

Otherwise the command looks only at types, and reports nothing when it is in doubt. It does not read assembly or linknames, some of which keep a whole program at home. Whether a goroutine does travel is decided while the program runs, by what it holds and what moving it gains. To see what really happens, use "distgear run" with -explain or -race.

With roots in distgear.yaml, or with -as-copies, it tells instead what a server gets wrong as copies. Beside differs, luck and refused, the kinds are then:

  shared  a root, or a field of one that all copies share
  own     a field that each copy has for itself, and why
  root    a suggestion for roots, as "distgear init" chooses them
  wrong   what is right in one process only, such as a private counter of IDs
  lost    what is right until a copy is killed or another takes over, such as a timer

The key accept in distgear.yaml lists the findings that you accept, each as CODE or CODE:NAME. Their kind is then accepted.

With -hub it also builds the server, and compares it with the state at that hub. No code of the server runs, and the state is not changed. The last finding is compatible, incompatible with all reasons, or new if there is no such state.

In a program that uses the library, it checks the handlers of durable events instead, and all that they call. Their findings have the kind wrong, and one of these codes:

  clock      time.Now, time.Sleep or a timer
  random     a random number or ID
  race       a value that depends on which goroutine comes first
  order      a value that depends on the order of a map
  effect     a request, a file, a shared object or the like, outside a step
  suspended  a loop, an effect or a crash that follows ErrSuspended

The comment "//distgear:accept CODE REASON" accepts such a finding. "go vet -vettool=$(which distgear) ./..." finds the same, and reads test files too.

The exit code is 1 after a finding of the kinds luck, wrong, lost, refused or incompatible. It is 3 if the hub does not answer, if the packages cannot be read or have type errors, or if a name in roots, own, shared, settings or join matches nothing.`,
		example: `  distgear check ./...
  distgear check -as-copies ./cmd/shop
  distgear check -hub nats://h1.example:4222 ./cmd/shop
  distgear check -json -tags postgres ./cmd/render`,
	},

	"demo": {
		short: "Demonstrate a deployment, a rollback and a crash on this machine",
		long: `Starts a hub and three worker processes on this machine, for 15 seconds. Shows a deploy that works, one that is rolled back, and what happens to plans when a process is killed.

With --durable it kills the process that owns a durable event, once in the middle of a plan and once during a rollback. Another process continues.

Each phase checks its result. The command fails if any check fails.`,
	},
	"hub": {
		short: "Start a hub and its gateway",
		long: `Runs a hub, which nodes connect to, and a gateway, until it is interrupted. It then gives requests in flight 2 seconds, and leaves the cluster.

Nodes join with DISTGEAR_HUB set to the first URL that the command prints. With --dir, shared data is on disk and survives the hub.

Three hubs stand in for each other. Give each its own --name, --listen, --http, --route and --dir, and all of them the same --peers, which are the three routes. Give nodes the URLs of all three, separated by commas. If a hub has lost its directory or machine, start it again with the same name; the others bring it up to date.

To use a NATS cluster that is already running, give its nats:// URLs to --listen, and leave out --route, --peers and --dir.`,
		example: `  distgear hub --dir /var/lib/distgear
  DISTGEAR_TOKEN=secret distgear hub --tls certs/hub --listen 0.0.0.0:4222 --http 0.0.0.0:8422`,
	},
	"programs": {
		short: "List, show and stop program runs",
		long:  `Lists the program runs at the hub whose names begin with PREFIX: first those that go on, then those that ended in the last hour. The standing workers follow. With --json, each line is a program run or, if it has the field "patterns", a worker.`,
		example: `  distgear programs
  distgear programs show render --watch
  distgear programs stop render --reason "wrong input"`,
	},
	"programs show": {
		short: "Show a program run: its progress, processes, go statements, locks and timeline",
		long:  `Shows the present program run of this name, or else the last one. --json adds the load of the last minutes, and the goroutines of each go statement by process.`,
	},
	"programs stop": {
		short: "Stop a program run",
		long:  `Ends all processes of a program run at once, with exit code 2. Deferred calls and signal handlers do not run. Home prints who has stopped the run, and the reason.`,
	},
	"state": {
		short: "List, show, edit, export and delete the state that copies share",
		long:  `A state is all that is reachable from the roots of a server. It stays at the hub when all copies have ended. Without a subcommand, this lists the states.`,
		example: `  distgear state list
  distgear state show shop 'srv.sessions[anna]'
  distgear state set shop 'srv.stock[tea]' 12
  distgear state locks shop
  distgear state export shop > shop.jsonl
  distgear state handover chat
  distgear state drop shop`,
	},
	"state list": {short: "List states"},
	"state show": {
		short: "Show a state as JSON",
		long: `Shows the state, or the part at PATH, as it is at one moment. PATH is a root, followed by fields, indexes and keys as in Go. The PATH distgear.inherit lists the work that copies inherit from each other.

An answer has at most about 256 KiB. The value is marked with "$omitted" where something is left out, and standard error has the commands that show the rest. With --json, the result is an object with the fields "value" and "omitted".

A value that distgear.yaml lists in hidden is shown as "$hidden". With the right observe, the result has only fields, types and lengths.`,
	},
	"state search": {
		short: "Find a text in the keys and values of a state",
		long: `Prints the path of each key and each value that contains TEXT, in upper or lower case, and behind a tab what the value has there. A number must be TEXT as a whole. With PATH, only what that leads to is searched.

The hub searches in short steps, and the copies serve between them. Standard error says whether the search is complete. It needs the right look, is audited as a read, and leaves out hidden values.`,
		example: `  distgear state search shop anna@example.com
  distgear state search shop 1042 srv.pending`,
	},
	"state sizes": {
		short: "List the bytes that the fields of a state lead to",
		long: `Adds up the content that each field leads to, the largest first. [*] stands for all entries of a collection. An object to which several fields lead counts for the first.

Large collections are estimated from samples, and marked with "about". --exact reads all values instead, in short steps between which the copies serve. Hidden values are not counted.`,
		example: `  distgear state sizes shop
  distgear state sizes shop srv.sessions --exact`,
	},
	"state copies": {
		short: "List the copies of a state",
		long: `Lists each copy with its host, the process ID of its server, its version, a digest of its executable, its role and its start. The role is joining, serving, active, standby, draining or retired. A copy that is frozen or cut off is marked as silent.

Of a copy that an older release has built, the hub knows only the digest and the role. It forgets the ends when it is started again.`,
		example: `  distgear state copies shop
  distgear state copies shop --ended`,
	},
	"state set": {
		short: "Change a value in a state",
		long: `Gives the value at PATH new content, or adds the entry of a map, and prints the old and the new value. The copies pause for a moment, outside their critical sections. It also works while no copy runs.

VALUE is JSON, as "distgear state show" prints it. A string needs no quotes unless it looks like JSON. Put -- before a negative number. The fields that an object leaves out keep their values. A slice or a map gets exactly the elements that are given.

A wrong path or type changes nothing. So does a condition that does not hold; the exit code is then 3.`,
		example: `  distgear state set shop 'srv.carts[anna].note' fragile --dry-run
  distgear state set shop 'srv.stock[tea]' 12 --if 0 --reason 'counted again'
  distgear state set shop 'srv.carts[anna]' '{"total": 0, "items": []}'
  distgear state set shop srv.prices --file prices.json`,
	},
	"state delete": {
		short: "Delete an entry of a map, or an element of a slice",
		long: `Deletes what PATH names, and prints it. The later elements of a slice move up. PATH may also name an element of a list.List, or while no copy runs a value in the buffer of a channel.

A queue moves while you type. With --if, the command deletes only the element that you have seen.`,
		example: `  distgear state delete shop 'srv.sessions[K3QF]'
  distgear state delete shop 'srv.pending[0]' --if '{"id": 1042}'`,
	},
	"state locks": {
		short: "List the locks that are held long, and those that move most",
		long: `The first table is there if a goroutine has held a shared lock for over a second, or has waited that long for one. It has the holders with the line of their Lock and what they do now, and the waiters in all copies. With --json, those need --held.

The second table counts how often a copy had to ask the hub for a lock, an atomic value or a channel, since the hub has loaded the state. The same field of all values of a type is one item.`,
	},
	"state handover": {
		short: "Make a standby the active copy",
		long: `For copies that were built with "active: one". The active copy lets its requests finish, closes its connections, and starts again as a standby. The standby that has started last takes over. New connections wait meanwhile.

The command refuses unless a standby is ready, and returns when that serves.`,
	},
	"state export": {
		short: "Write all of a state as JSON Lines",
		long: `Writes one moment of a state to the standard output, while its copies serve. The file has every value, also those of hidden fields, so keep it like a backup. The command needs the right operate, and is audited.

Only exit code 0 means that the file is whole. The progress goes to the standard error.`,
		example: `  distgear state export shop > shop.jsonl
  distgear state export shop | jq -c 'select(.key == "anna")'`,
	},
	"state import": {
		short: "Make a new state of an export",
		long: `Reads a file of "distgear state export" from the standard input, and makes a state of it. The name must be free. Copies can join once the command has ended, and then inherit the work of those that had the exported state.

A file that is cut off, or in which a value does not fit its type, is refused with its line, and leaves nothing behind. So is one with more or fewer lines than the export wrote, unless you give --edited. The command needs the right operate, and is audited.`,
		example: `  distgear state import shop < shop.jsonl
  jq -c 'select(.key != "anna")' shop.jsonl | distgear state import staging --edited`,
	},
	"state drop": {
		short: "Delete a state",
		long:  `Deletes a state that has no copies. Only an export or a backup brings it back. The next copy begins a new state with the values of its start-up.`,
	},
	"nodes": {
		short: "List nodes",
		long: `Lists the members of the cluster whose names begin with PREFIX, then those that left or were lost recently, each group with the newest first.

Further tables have the processes of program runs and the standing workers, if there are any. --json and --watch list only nodes; "distgear programs" has those flags too.`,
		example: `  distgear nodes --state alive
  distgear nodes --handles deploy --watch`,
	},
	"certs": {
		short: "Create TLS certificates for hubs, nodes and users",
		long: `Makes an authority in DIR/ca, a folder DIR/hub for all hubs and gateways, and a folder for each name of --node, and prints the folders. Give a process its folder with --tls or DISTGEAR_TLS. The hubs' certificate is also valid for localhost.

Call it again to add nodes or hosts, or to renew. A folder that exists keeps its key and its hosts. The authority is never replaced. Running processes use changed files without a restart.`,
		example: `  distgear certs certs --hub h1.example,h2.example,h3.example --node worker
  distgear certs certs --node anna
  distgear certs certs --renew`,
	},
	"backup": {
		short: "Back up a running cluster, once or continuously",
		long: `Copies shared objects, durable runs, tasks, schedules and the states of copies, while the cluster keeps working. It connects to the hub as nodes do, not to a gateway, and needs the right backup. With --dir it backs up a program that has Config.Dir and no hub.

With --follow it keeps a continuous backup until it is interrupted, from which any moment can be restored. DEST is a directory or s3://BUCKET/PATH. S3 is configured as for the tools of AWS: by AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the shared credentials file or a role, and by AWS_REGION and AWS_ENDPOINT_URL.

Without --follow it writes one moment into the new local directory DEST, reads the copy back and records its checksums.

--verify reads all files of a backup and applies its records. It exits with code 1 if the backup is incomplete or damaged. "distgear restore" turns a backup into the directories of one hub or of three.`,
		example: `  distgear backup s3://backups/shop --follow --hub nats://h1.example:4222
  distgear backup /backups/monday --hub nats://h1.example:4222
  distgear backup /backups/monday --verify`,
	},
	"restore": {
		short: "Restore the data directories of one or three hubs from a backup",
		long: `Verifies the backup FROM, copies it into the new directory DIR, and prints the directories to start hubs on. FROM may also be the directory of a single hub that has stopped: that is how one hub becomes three. FROM is not changed, and no hub has to run.

Of a continuous backup, in a directory or at s3://BUCKET/PATH, it restores the last moment, or the one that --at or --before names. Durable runs and tasks are then paused until you run "distgear executors resume --restored".

With --hubs, DIR gets a folder for each hub. Move each to its machine, and start the hub on it under that name, with any --route and --peers.`,
		example: `  distgear restore /backups/monday restored && distgear hub --dir restored
  distgear restore s3://backups/shop restored --at "2027-01-31 14:30"
  distgear restore /var/lib/distgear three --hubs h1,h2,h3`,
	},
	"ready": {
		short: "Check that a hub or a copy is ready",
		long: `Succeeds if the hub behind the gateway has an up-to-date copy of the ledger, and one of the hubs writes. Of three hubs, stop one only while both others are ready. With several gateways, it succeeds only if all are ready.

The exit code is 1 if the hub is not ready, and 5 if its gateway does not answer.`,
		example: `  distgear ready --wait 10m --gateway https://h1.example:8422`,
	},
	"console": {
		short: "Open the web console in a browser",
		long: `Prints the address of the gateway's console, and opens it with the program $BROWSER or the default browser. If the gateway needs a token, the page asks for it.

With --dir, the command serves the console itself until you interrupt it, and prints the token to sign in with.`,
	},
	"doctor": {
		short: "Check the hub, its ledger, the nodes and their work",
		long: `Reports durability, replicas, standbys, versions and clocks, and what to do about each problem (✗). A note (·) is about something that may be intended, such as a single hub.

It also reports runs that are stuck or parked, work that has no handler or worker, a backlog of which nothing was taken for 30 s, tasks that hang, durable tasks that have failed for good in the last hour, and a hub without room for ended runs. During its first 30 s, a step's wait for a worker is only a note.

Of the states of copies it reports a lock that is stuck, copies that crash again and again, a state without a copy or a standby, slow confirmations, and a state that only grows.

The command fails if it finds a problem.`,
	},

	"login": {
		short: "Sign in to a gateway",
		long: `Reads a token from the terminal or standard input, checks it at the gateway, and keeps it with --tls in the user's configuration folder. Without a token, the certificate of --tls signs in.

Later commands use the login for this gateway only, unless flags or the environment give other credentials. A login does not choose the gateway: set DISTGEAR_GATEWAY.`,
		example: `  distgear login --gateway https://h1.example:8422 --tls certs/anna`,
	},
	"logout": {short: "Remove the saved login for a gateway"},
	"whoami": {short: "Show your name and rights at a gateway"},
	"quarantine": {
		short: "List what has made the hub's ledger panic",
		long:  `A panic in the ledger is a bug of DistGear. The hub survives it, and sets the cause aside when it panics a second time: it refuses the operation, parks the task or run, or freezes the object. A quarantine lasts until you lift it.`,
	},
	"quarantine show": {short: "Show a quarantine with the stack trace of its panic"},
	"quarantine lift": {
		short:   "Lift a quarantine",
		long:    `Accepts the operation again, retries the task or run, or lets the object continue. Upgrade the hubs first: if the bug is not fixed, the ledger panics twice more, and a new quarantine begins.`,
		example: `  distgear quarantine lift 1`,
	},
	"keys": {
		short: "List encryption key IDs and the data that depends on each key",
		long:  `Lists which nodes have each key, and how many unfinished runs and tasks, schedules, and ended runs and tasks need it. Stored replies count as ended. "none" is what is not sealed. The command reads all that the hub retains, and needs no key.`,
	},
	"keys new": {
		short:   "Make a key for the encryption of values",
		long:    `Writes a random key to standard output. Give it, or the path of its file, to the nodes in DISTGEAR_ENCRYPTION_KEYS. The hub needs none.`,
		example: `  distgear keys new > keys`,
	},
	"keys reseal": {
		short: "Seal the runs that wait with the gateway's first key",
		long:  `Moves unfinished durable runs from other keys, or from none, to the first key of the gateway's node, which must have both. No run is woken. The command can be interrupted and repeated.`,
	},
	"token": {
		short:   "Create an access token and its entry for the rights file",
		long:    `Writes the entry, which has only a hash, to standard output, and the token to standard error.`,
		example: `  distgear token anna --may operate >> rights.yaml`,
	},
	"audit": {
		short: "List operator actions, newest first",
		long:  `With --reads, it lists who has read the values of which state, object, run or task. A gateway records a client's reads of one of these once in ten minutes, and never a key or a value.`,
	},

	"raise": {
		short: "Raise an event to start a workflow, and wait for its result",
		long: `Raises an event with the given input, or with standard input for "-". Progress is written to standard error, the result to standard output. An interrupt or --timeout ends the waiting, not the run.

Input with a field that the event does not have is refused, as is missing input unless the event takes none. Use --lenient if the event is of another version, and null for the zero value.`,
		example: `  distgear raise deploy '{"release": "v1"}'
  distgear raise deploy --async --id release-42 - < input.json
  distgear raise reindex '"page-7"' --async --debounce page-7 --quiet-for 5s`,
	},
	"runs": {
		short: "List, show and manage workflow runs",
		long:  `Lists the newest runs: durable ones, and those that nodes remember. The subcommands search runs, show one, and operate one or many.`,
	},
	"runs list": {
		short: "List runs, newest first",
		long: `Lists durable runs, and those that nodes remember. Durable runs that ended before the latest 10 000 come last, by their ends.

With --watch the newest comes last, followed by a line whenever a run begins, changes its state or ends. The command looks at the newest --limit runs once a second.`,
		example: `  distgear runs list --label customer=ann --state failed --since 3d`,
	},
	"runs show": {
		short: "Show a run: plans, input, result and journal",
	},
	"runs watch": {
		short: "Follow a run until it has ended",
		long:  `Writes a line for each change of a run. The command fails unless the run ends OK.`,
	},
	"runs cancel": {
		short: "Cancel runs and undo their plans with rollback",
		long:  `Cancels the runs with the IDs, or all that match the filters, as "runs retry" selects them. Plans that have finished are undone only if the event has Rollback.`,
	},
	"runs retry": {
		short: "Make parked, stuck and failed runs go on",
		long: `Retries the runs with the IDs, or all that match the filters. A parked run is adopted; if that could repeat or pass over a step that was sent, it needs --force. A stuck step is tried again. A failed run is resumed with the same ID: it keeps the steps that are still done, and repeats those that failed or were undone.

The command names each run that it skips, with the reason, and does not wait for the runs to end. If it is interrupted, repeat it with the same --reason. It exits with 1 if a run could not be repaired, and with 3 if one of the IDs was skipped.`,
		example: `  distgear runs retry order-17
  distgear runs retry --event order --state failed --state rolled-back --since 2h --dry-run
  distgear runs retry --event order --state failed --state rolled-back --since 2h --reason "the bank is back"`,
	},
	"runs delete": {
		short: "Delete ended runs and their data",
		long: `Deletes the ended runs with the IDs, or all that match the filters, together with their children. This cannot be undone. A deleted ID can be raised again, and then runs again. The hubs erase the data from their files within 15 minutes; backups keep it until they expire.

The command exits with 3 if nothing matches or one of the IDs was skipped, and with 1 if it has skipped another run, for example because that has not ended.`,
		example: `  distgear runs delete --label customer=ann --dry-run
  distgear runs delete --label customer=ann --reason "erasure request 4711"`,
	},
	"runs resolve": {
		short:   "Decide about the stuck steps of many runs",
		long:    `Does what "runs undo" does, for each stuck step of the runs with the IDs, or of all that match the filters.`,
		example: `  distgear runs resolve done --state stuck --step refund --reason "refunded by hand"`,
	},
	"runs undo": {
		short: "Decide about a step whose undo keeps failing",
		long: `Decides about a step whose undo is stuck. Without a decision it is tried again slowly, with pauses from 5 s to 10 min, unless its failure is permanent.

  retry  undo it again now
  skip   leave the step as it is
  done   it was undone by hand

skip and done need a --reason.`,
	},
	"runs signal": {
		short: "Send a signal to a durable run",
		long: `Sends a signal, with the given JSON or, for "-", with standard input. The run keeps the signal until its handler receives it.

With --id, a signal that is sent again counts once. With --wait, the run's reply is written to standard output. With --raise, a new run begins unless the run is open.

JSON with a field that the handler does not read is refused if a handler has waited for this signal before. Use --lenient to send it anyway.`,
		example: `  distgear runs signal order-17 paid '{"amount": 12.50}' --id payment-9
  distgear runs signal cart-ann add '"tea"' --raise cart --wait 10s`,
	},
	"runs approve": {
		short: "Approve or refuse what a durable run asks for",
		example: `  distgear runs approve release-42 production --yes
  distgear runs approve release-42 production --no --comment "after the holidays"`,
	},
	"runs adopt": {
		short: "Resume a parked run with the current version of its handler",
	},
	"runs fork": {
		short: "Start a new run from a step of an earlier one",
		long: `Starts a run from the journal of another one, which must have ended or be parked. STEP (or PLAN/STEP), the steps after it and those that were not OK run again. The other steps keep their results.

The new run has the input of the earlier one unless JSON is given.`,
	},
	"runs terminate": {
		short: "End durable runs at once, without undoing anything",
		long:  `Terminates the runs with the IDs, or all that match the filters, as "runs retry" selects them.`,
	},

	"pause": {
		short: "Pause an event, an action or a key",
		long: `Holds back durable runs, their steps and durable tasks in the whole cluster, until "distgear resume". Give --event, --action or --key, or one of the first two with --key.

New work is accepted, and waits. Attempts that have begun continue, and timeouts keep running. Calls, and runs and tasks that are not durable, are never paused. A name or key that the cluster does not know is refused, unless you add --force.`,
		example: `  distgear pause --event order --reason "bad deploy"
  distgear pause --action charge --key ann --dry-run`,
	},
	"resume": {
		short:   "End the pause of an event, an action or a key",
		long:    `Ends the pause that has exactly these flags. It exits with 3 if there is none.`,
		example: `  distgear resume --event order`,
	},
	"pauses": {
		short: "List paused events, actions and keys",
		long:  `Lists the pauses, and how many runs and tasks each holds back. "distgear executors" shows paused executors.`,
	},

	"schedules": {
		short: "List and manage schedules",
		long: `Lists the schedules whose names begin with PREFIX: event or action, due times, the policy for missed times, and the run or task that blocks a schedule which allows no overlap.

Schedules of durable events are called NAME, those of executors EXECUTOR/NAME.`,
	},
	"schedules show":   {short: "Show a schedule"},
	"schedules pause":  {short: "Pause a schedule; its times are skipped"},
	"schedules resume": {short: "Resume a schedule; skipped times stay skipped"},
	"schedules remove": {short: "Delete a schedule; its runs and tasks stay"},
	"schedules run": {
		short: "Start a run or task of a schedule now",
		long:  `Starts a run or task, even if the schedule is paused, and writes its ID to standard output. The schedule's times do not change. A schedule that allows no overlap refuses while it is blocked.`,
	},

	"boards": {
		short: "List and manage blackboards",
		long:  `Lists the blackboards whose names begin with PREFIX: state, finished steps, hypotheses, offers, workers, and the node that is the controller.`,
	},
	"boards show": {short: "Show a board: its best hypotheses, its agenda, and the end of its trace"},
	"boards trace": {
		short: "List what has happened on a board",
		long:  `Lists the records that the trace still has, the oldest first: events, the offers that they have triggered, their ratings, and how they have ended.`,
	},
	"boards why": {
		short: "Explain a hypothesis",
		long:  `Lists the steps and events that have led to the latest change of the hypothesis ID, such as 17.2, the oldest first.`,
	},
	"boards pause":  {short: "Pause a board; running actions continue"},
	"boards step":   {short: "Pause a board, and run its best offer"},
	"boards resume": {short: "Resume a paused or stopped board, and try its failed offers again"},
	"boards stop":   {short: "Stop a board; its agenda stays"},

	"executors": {
		short: "List, pause and resume executors",
		long: `Lists the executors whose names begin with PREFIX: their tasks by state, how long the oldest ready task has waited, tasks that end per second, and workers.

A durable executor is in the ledger. A fast one is in the memory of the node that is shown after the @.

A second table has the events and actions with limits: the limits in force, how many runs or attempts have passed them, how many wait, and for how long the first has waited.`,
	},
	"executors pause":  {short: "Pause an executor; running tasks continue"},
	"executors resume": {short: "Resume a paused executor, or all that a restore has paused"},
	"tasks": {
		short: "List and manage the tasks of an executor",
		long:  `Lists the tasks of an executor, the newest first. The subcommands show and operate tasks.`,
	},
	"tasks list": {
		short: "List tasks, newest first",
		long:  `Lists the tasks of an executor, or those whose IDs begin with ID-PREFIX. Tasks that have ended are listed as long as the executor retains them.`,
	},
	"tasks show": {short: "Show a task: attempts, input and result"},
	"tasks retry": {
		short: "Run parked or failed tasks again",
		long:  `Retries the tasks with the IDs, or all that match the filters. It names each task that it skips, and does not wait for the tasks to end. It exits with 1 if a task could not be repaired, and with 3 if nothing matches or one of the IDs was skipped.`,
		example: `  distgear tasks retry mail welcome-17
  distgear tasks retry mail --state failed --action send --since 2h --reason "the server is back"`,
	},
	"tasks cancel": {
		short: "Cancel tasks",
		long:  `Cancels the tasks with the IDs, or all that match the filters, as "tasks retry" selects them.`,
	},
	"tasks delete": {
		short: "Delete ended tasks and their data",
		long:  `Deletes the ended durable tasks with the IDs, or all that match the filters. It has the effects and exit codes of "runs delete".`,
	},
	"tasks park": {short: "Hold a task back until it is retried or cancelled"},

	"objects": {
		short: "List shared objects",
		long: `Lists the shared objects whose names begin with PREFIX: kind, size, and the nodes that use them.

Running programs are named distgear.program/NAME. A second table shows their memory: the objects that the processes share, the entries of paged maps that are resident at home or evicted to disk, the entries loaded from disk per second (faults), and home's last collection. A third table shows the maps that the hub keeps on disk, with their faults in total since the hub started, and per second. Rates are those of the last five seconds.`,
	},
	"locks": {
		short: "List locks and deadlocks",
		long:  `Lists the locks whose names begin with PREFIX: holders, how long they have held the lock, and waiting nodes. Also reports goroutines that wait for each other's locks.`,
	},
	"spaces": {
		short: "List tuple spaces, and read their entries",
		long:  `Lists the tuple spaces whose names begin with PREFIX: their entries, those that workers have claimed, and how many callers wait for a match.`,
	},
	"spaces show":  {short: "Show a tuple space"},
	"spaces count": {short: "Count the entries that match a pattern"},
	"spaces read": {
		short: "Read or watch the entries that match a pattern",
		long: `Lists the entries that match every PATTERN, and leaves them in the space. With --watch, it then writes each change of such an entry, and waits if the space does not exist yet.

A PATTERN is FIELD=VALUE. In place of = it may have > >= < <= or ^= (prefix). Put a pattern with < or > in quotes, or the shell redirects the output. Dots lead into objects and lists, and the values of a tuple are named by their positions, from 0.

A VALUE is a number, true, false, null, a time with a zone, or else a string. Double quotes force a string: 'id="12"'.`,
	},
	"queues": {
		short: "List queues",
		long:  `Lists the queues whose names begin with PREFIX: length, capacity, and how many callers wait for an item or for room.`,
	},
	"queues purge": {
		short:   "Discard the items of a queue",
		long:    `Discards as many items as the queue has, from the front. This cannot be undone. The queue stays, and callers that wait to put continue.`,
		example: `  distgear queues purge thumbnails --reason "they name deleted files"`,
	},

	"version":    {short: "Print the version"},
	"completion": {short: "Generate a shell completion script"},
	"help":       {short: "Show help for a command"},
}

// helpGroups are the headings under which the root's help lists the commands.
var helpGroups = []struct{ title, commands string }{
	{"Unchanged programs and copies of servers", "run build test init check attach jobs programs state worker"},
	{"Cluster", "hub console nodes doctor quarantine ready backup restore"},
	{"Workflows", "raise runs schedules pause resume pauses"},
	{"Tasks", "executors tasks boards"},
	{"Shared objects", "objects locks queues spaces"},
	{"Security", "certs keys token login logout whoami audit"},
	{"Other", "demo version completion help"},
}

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
		c.Short, c.Long, c.Example = t.short, wrapText(t.long), t.example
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
func wrapText(text string) string {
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
			case width+1+n > helpWidth:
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
