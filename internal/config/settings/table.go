package settings

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// A Setting is one row of the table from which parsing, flags, help and docs/reference/configuration.md are derived.
// A name is empty if the setting cannot be given in that way. Links are relative to the root of the repository.
type Setting struct {
	Key      string // in distgear.yaml
	Variable string
	Flag     string // without dashes; each command chooses the flags that it takes
	Field    string // of distgear.Config

	Help    string // a phrase in Markdown, for the help and the reference
	Default string // likewise; empty if there is none
	Notes   string // sentences for the reference only

	AlsoCopies bool // the setting is in a group of Programs, and applies to copies too

	// value parses the setting into its field of Settings. It is nil for a variable that its user reads directly,
	// for example because that package is in a lower layer.
	value binding
}

// Name identifies the setting: it is the key, or else the variable in the form of a key.
func (s *Setting) Name() string {
	return cmp.Or(s.Key, strings.ToLower(strings.TrimPrefix(s.Variable, envPrefix)))
}

// A Product is the part of DistGear that a group of settings configures. Its value is a heading in errors.
type Product string

// The products.
const (
	Nodes    Product = "nodes and hubs"
	Programs Product = "unchanged programs"
	Servers  Product = "copies of a server"
	Tools    Product = "the distgear command"
)

// A Group is one table of the reference.
type Group struct {
	Name     string // marks the table's place in the page
	Product  Product
	Settings []*Setting
}

// Groups lists every setting. To add one, add a field to Settings and a row here, and run `make pages`.
var Groups = []Group{
	{"nodes", Nodes, []*Setting{
		{
			Key: "cluster", Variable: "DISTGEAR_CLUSTER", Flag: "cluster", Field: "Cluster",
			value: verbatim.as("name").in(func(s *Settings) *string { return &s.Cluster }),
			Help:  "name of the cluster", Default: "`\"default\"`",
			Notes: "It has at most 64 letters, digits, `-` and `_`.",
		},
		{
			Key: "name", Variable: "DISTGEAR_NAME", Flag: "name", Field: "Name",
			value: verbatim.as("name").in(func(s *Settings) *string { return &s.Name }),
			Help:  "name of this node or process, unique in the cluster", Default: "derived from the host name",
			Notes: "It has at most 128 characters: letters and digits, with `.`, `-` or `_` between them.",
		},
		{
			Key: "hub", Variable: "DISTGEAR_HUB", Flag: "hub", Field: "Hub",
			value: trimmed.as("URLs").orSequence().in(func(s *Settings) *string { return &s.Hub }),
			Help:  "comma-separated addresses of the hubs to join, such as `nats://host:4222`",
		},
		{
			Key: "dir", Variable: "DISTGEAR_DIR", Flag: "dir", Field: "Dir",
			value:   verbatim.as("directory").in(func(s *Settings) *string { return &s.Dir }),
			Help:    "directory that stores shared objects, durable runs and durable tasks, or `:memory:` to keep them in memory",
			Default: "none, so durable work is refused; `CLUSTER.distgear` for a single `distgear hub` on a fixed port",
			Notes:   "It applies to a hub, or to a [process without one](docs/operating/deploying.md#one-program-without-a-hub). Changes are on disk before they are acknowledged.",
		},
		{
			Key: "token", Variable: "DISTGEAR_TOKEN", Flag: "token", Field: "Token",
			value: verbatim.in(func(s *Settings) *string { return &s.Token }),
			Help:  "access token: the cluster's, or one from its rights file",
			Notes: "To listen beyond loopback, a hub needs `token` or `rights`.",
		},
		{
			Key: "tls", Variable: "DISTGEAR_TLS", Flag: "tls", Field: "TLS",
			value: trimmed.as("directory").in(func(s *Settings) *string { return &s.TLS }),
			Help:  "directory with `ca.crt`, and with `tls.crt` and `tls.key` to present a certificate",
			Notes: "Without it, connections are not [encrypted](docs/operating/security.md).",
		},
		{
			Key: "credentials", Variable: "DISTGEAR_CREDENTIALS", Field: "Credentials",
			value: verbatim.orSequence().in(func(s *Settings) *string { return &s.Credentials }),
			Help:  "comma-separated credential files for [your own NATS servers](docs/reference/hubs/external-nats.md)",
		},
		{
			Key: "encryption_keys", Variable: "DISTGEAR_ENCRYPTION_KEYS", Field: "EncryptionKeys",
			value: verbatim.orSequence().in(func(s *Settings) *string { return &s.EncryptionKeys }),
			Help:  "comma-separated keys that [encrypt values](docs/operating/encryption.md), or the path of a key file",
			Notes: "The first key encrypts, and all keys decrypt.",
		},
		{
			Key: "labels", Variable: "DISTGEAR_LABELS", Field: "Labels",
			value: labels.in(func(s *Settings) *map[string]string { return &s.Labels }),
			Help:  "labels such as `zone=a,ssd=yes`, by which `distgear.Any(\"zone=a\")` selects nodes",
		},
		{
			Key: "no_direct", Variable: "DISTGEAR_NO_DIRECT", Field: "NoDirect",
			value: boolean.in(func(s *Settings) *bool { return &s.NoDirect }),
			Help:  "open no port for [direct connections](docs/reference/hubs/connections.md#direct-connections), and send all traffic through the hub",
		},
	}},

	{"hubs", Nodes, []*Setting{
		{
			Key: "serve", Variable: "DISTGEAR_SERVE", Field: "Serve",
			value: trimmed.in(func(s *Settings) *string { return &s.Serve }),
			Help:  "`host:port` at which this process hosts a hub, or the `nats://` addresses of your own NATS servers",
		},
		{
			Key: "route", Variable: "DISTGEAR_ROUTE", Flag: "route", Field: "Route",
			value: trimmed.as("address").in(func(s *Settings) *string { return &s.Route }),
			Help:  "`host:port` at which the other two hubs connect; required with `peers`",
		},
		{
			Key: "peers", Variable: "DISTGEAR_PEERS", Flag: "peers", Field: "Peers",
			value: trimmed.as("routes").orSequence().in(func(s *Settings) *string { return &s.Peers }),
			Help:  "comma-separated routes of all three hubs",
		},
		{
			Key: "ttl", Variable: "DISTGEAR_TTL", Flag: "ttl", Field: "TTL",
			value: duration.in(func(s *Settings) *time.Duration { return &s.TTL }),
			Help:  "time without a heartbeat after which a node counts as lost", Default: "`3s`",
			Notes: "Its locks are released after three times as long. The hub's value applies to all nodes.",
		},
		{
			Key: "rights", Variable: "DISTGEAR_RIGHTS", Flag: "rights", Field: "Rights",
			value: trimmed.as("file").in(func(s *Settings) *string { return &s.Rights }),
			Help:  "[rights file](docs/operating/security.md#the-rights-file) that says who may join and use the gateway; changes apply without a restart",
		},
		{
			Key: "tls_optional", Variable: "DISTGEAR_TLS_OPTIONAL", Flag: "tls-optional", Field: "TLSOptional",
			value: boolean.in(func(s *Settings) *bool { return &s.TLSOptional }),
			Help:  "also accept nodes without TLS, while a running cluster migrates to it",
		},
		{
			Key: "memory_budget", Variable: "DISTGEAR_MEMORY_BUDGET", Flag: "memory-budget", Field: "MemoryBudget",
			value:   size.in(func(s *Settings) *int64 { return &s.MemoryBudget }),
			Help:    "memory for [maps](docs/reference/hubs/storage.md#maps-on-disk), queues and [waiting work](docs/reference/hubs/storage.md#waiting-work-on-disk); the rest is on disk",
			Default: "a sixteenth of the memory",
		},
		{
			Key: "program_memory", Variable: "DISTGEAR_PROGRAM_MEMORY", Flag: "program-memory", Field: "ProgramMemory",
			value:   size.in(func(s *Settings) *int64 { return &s.ProgramMemory }),
			Help:    "memory for the [heaps of unchanged programs](docs/reference/hubs/storage.md#heaps-of-programs); the rest is on disk",
			Default: "a quarter of the memory",
		},
		{
			Key: "retain_bytes", Variable: "DISTGEAR_RETAIN_BYTES", Flag: "retain-bytes", Field: "RetainBytes",
			value:   size.in(func(s *Settings) *int64 { return &s.RetainBytes }),
			Help:    "space for [ended durable runs and tasks](docs/reference/hubs/storage.md#ended-runs-and-tasks), after compression; when it is full, new ones are refused",
			Default: "a third of the free disk space, which is also the maximum; without `dir`, a sixteenth of the memory",
		},
		{
			Variable: "DISTGEAR_ORIGINS", Flag: "origin",
			Help: "origins of web pages that may use the gateway, such as `https://ops.example`; `*` allows any, and requires a token",
		},
	}},

	{"commands", Tools, []*Setting{
		{
			Variable: "DISTGEAR_GATEWAY", Flag: "gateway",
			Help: "comma-separated URLs of a cluster's gateways; the first that is ready is used", Default: "`http://127.0.0.1:8422`",
			Notes: "A command tries the next gateway after 300 ms, and never sends a request twice.",
		},
		{
			Variable: "DISTGEAR_CACHE",
			Help:     "directory for toolchains, build caches, temporary files, and the programs of hosts and workers",
			Default:  "`distgear` in the user's cache directory",
		},
		{
			Variable: "DISTGEAR_JOBS",
			Help:     "directory in which a host keeps its [jobs](docs/reference/programs/jobs.md)",
			Default:  "`distgear/jobs` in `XDG_STATE_HOME` or `~/.local/state`",
			Notes:    "Set it on the host, or for all commands on your own machine.",
		},
		{
			Variable: "DISTGEAR_PROGRESS",
			Help:     "`off` hides the [progress display](docs/programs/progress.md)",
		},
		{
			Variable: "DISTGEAR_UNVERIFIED_GO",
			Help:     "build with [a release or setting of Go](docs/reference/programs/building.md#refused-builds) that DistGear has not been verified with",
		},
	}},

	{"placement", Programs, []*Setting{
		{
			Key: "home", Flag: "home", // DISTGEAR_HOME would read like the name of a directory
			value: names.in(func(s *Settings) *[]string { return &s.Home }),
			Help:  "goroutines that stay in the process that starts them; overrides `spread`",
		},
		{
			Key: "spread", Flag: "spread",
			value: names.in(func(s *Settings) *[]string { return &s.Spread }),
			Help:  "goroutines to distribute round-robin over all processes",
		},
	}},

	{"runs", Programs, []*Setting{
		{
			Variable: "DISTGEAR_RUN", AlsoCopies: true,
			value: trimmed.in(func(s *Settings) *string { return &s.Run.Name }),
			Help:  "name of the program run; `-name` for `run`", Default: "the name that `go build` would give the program",
		},
		{
			Variable: "DISTGEAR_ROLE", Flag: "role",
			value: trimmed.as("role").in(func(s *Settings) *string { return &s.Run.Role }),
			Help:  "role of this process at a hub: `home`, `member` or `auto`", Default: "`home`; for a built executable, `auto`",
		},
		{
			Variable: "DISTGEAR_MEMBERS", Flag: "members",
			value: trimmed.as("number").in(func(s *Settings) *string { return &s.Run.Members }),
			Help:  "number of members that must join at the hub before the program starts, besides those of `-n`",
		},
		{
			Variable: "DISTGEAR_WORKERS", Flag: "workers",
			value: trimmed.as("number").in(func(s *Settings) *string { return &s.Run.Workers }),
			Help:  "number of the hub's [standing workers](docs/programs/machines.md#standing-workers) to send the program to, and to wait for",
			Notes: "It implies the role `home`.",
		},
		{
			Variable: "DISTGEAR_DURABLE", Flag: "durable", AlsoCopies: true,
			value: trimmed.as(boolType).in(func(s *Settings) *string { return &s.Run.Durable }),
			Help:  "keep the program run in the hub's ledger, so that it outlives the hub",
			Notes: "All processes need the same value. With it, a copy also refuses a single hub that was asked to work in memory.",
		},
		{
			Key: "patience", Variable: "DISTGEAR_PATIENCE", AlsoCopies: true,
			value: patience.in(func(s *Settings) **time.Duration { return &s.Patience }),
			Help:  "how long a durable program run or a copy waits for its hub after its lease has expired; `0` does not wait", Default: "`10m`",
		},
		{
			Variable: "DISTGEAR_DIRECT", Flag: "direct",
			value: trimmed.as(boolType).in(func(s *Settings) *string { return &s.Run.Direct }),
			Help:  "make members [send their traffic directly to home's machine](docs/programs/machines.md#sending-traffic-straight-to-home), bypassing the hub",
		},
		{
			Variable: "DISTGEAR_FORWARD", AlsoCopies: true,
			value:   trimmed.in(func(s *Settings) *string { return &s.Forward }),
			Help:    "address at which home accepts direct members, or the active copy accepts forwarded connections",
			Notes:   "A port alone means all addresses, and a host alone means a free port.",
			Default: "a free port on the local address that reaches the hub",
		},
		{
			Variable: "DISTGEAR_ANNOUNCE", AlsoCopies: true,
			value: trimmed.in(func(s *Settings) *string { return &s.Announce }),
			Help:  "host, or host and port, that members or standbys dial", Default: "`DISTGEAR_FORWARD`",
			Notes: "Home resolves a host name itself.",
		},
		{
			Variable: "DISTGEAR_MODES", AlsoCopies: true,
			Help: "for a built executable, a list of `explain`, `verify` and `race`, which replaces those flags of the build",
		},
	}},

	{"survival", Programs, []*Setting{
		{
			Key: "survive", Variable: "DISTGEAR_SURVIVE", Flag: "survive",
			value: survive.in(func(s *Settings) *Survive { return &s.Survive }),
			Help:  "whether the goroutines of a lost member [resume elsewhere](docs/programs/survival.md): `auto`, `always` or `off`", Default: "`auto`",
			Notes: "With `auto`, checkpointing pauses while it costs more than a tenth of a member's time.",
		},
		{
			Key: "repeat", Variable: "DISTGEAR_REPEAT", Flag: "repeat",
			value: repeat.in(func(s *Settings) *[]string { return &s.Repeat }),
			Help:  "goroutines whose use of sockets, child processes, signals and raw system calls may happen twice",
		},
		{
			Key: "grace", Variable: "DISTGEAR_GRACE", AlsoCopies: true,
			value:   grace.in(func(s *Settings) *time.Duration { return &s.Grace }),
			Help:    "how long a member waits [after SIGTERM](docs/reference/programs/survival.md#a-member-that-is-asked-to-leave) for its goroutines to reach checkpoints; `0` does not wait",
			Default: "`25s`",
		},
		{
			Key: "losses", Variable: "DISTGEAR_LOSSES",
			value: losses.in(func(s *Settings) *int { return &s.Losses }),
			Help:  "how many members a goroutine or command may [lose at the same point](docs/reference/programs/survival.md#repeated-losses) before it resumes at home; at least 1",
			Notes: "It also limits the retries after running out of memory.", Default: "`3`",
		},
	}},

	{"files", Programs, []*Setting{
		{
			Key: "local", Variable: "DISTGEAR_LOCAL", Flag: "local",
			value: directories.in(func(s *Settings) *[]string { return &s.Local }),
			Help:  "directories that are local to each machine; all other paths refer to [home's files](docs/reference/programs/files.md)",
		},
		{
			Key: "common", Variable: "DISTGEAR_COMMON", Flag: "common",
			value: commonDirectories.in(func(s *Settings) *[]string { return &s.Machines.Common }),
			Help:  "directories that all machines mount at the same path, and that members [read directly](docs/programs/commands.md)",
		},
		{
			Key: "commands", Variable: "DISTGEAR_COMMANDS", Flag: "commands",
			value: commands.in(func(s *Settings) *[]string { return &s.Machines.Commands }),
			Help:  "names or paths of programs that may [run on any machine](docs/programs/commands.md#run-commands-on-all-machines) if their files are in common directories",
		},
		{
			Key: "c_anywhere", Variable: "DISTGEAR_C_ANYWHERE", Flag: "c-anywhere",
			value: cgoPackages.in(func(s *Settings) *[]string { return &s.Machines.CAnywhere }),
			Help:  "packages whose C code is stateless and may [run in any process](docs/reference/programs/cgo.md#c-in-members)",
			Notes: "An entry is an import path or its suffix, a pattern such as `example.com/codec/...`, or `main`.",
		},
	}},

	{"memory", Programs, []*Setting{
		{
			Key: "paged", Variable: "DISTGEAR_PAGED", Flag: "paged",
			value: names.in(func(s *Settings) *[]string { return &s.Paged }),
			Help:  "maps that are always paged to disk, each named by its package-level variable or by the type that its values point to",
		},
		{
			Key: "memory", Variable: "DISTGEAR_MEMORY", Flag: "memory", AlsoCopies: true,
			value: trimmed.as("size").in(func(s *Settings) *string { return &s.Memory }),
			Help:  "memory that each process stays within by paging maps to disk: at least `32MiB`, or `off`",
		},
		{
			Variable: "DISTGEAR_PAGE_DIR", AlsoCopies: true,
			Help:    "directory for evicted entries and shared objects, if there is no hub or the hub has no `dir`",
			Default: "`DISTGEAR_CACHE`, or `/var/tmp` if that is in memory or read-only",
		},
	}},

	{"sharing", Servers, []*Setting{
		{
			Key: "roots", value: names.in(func(s *Settings) *[]string { return &s.Copies.Roots }),
			Help: "variables from which the [shared state](docs/servers/sharing.md) is reachable",
		},
		{
			Key: "own", value: names.in(func(s *Settings) *[]string { return &s.Copies.Own }),
			Help: "fields that stay per-copy, although DistGear would share them",
		},
		{
			Key: "shared", value: names.in(func(s *Settings) *[]string { return &s.Copies.Shared }),
			Help: "fields that are shared, although DistGear would keep them per-copy",
		},
		{
			Key: "settings", value: names.in(func(s *Settings) *[]string { return &s.Copies.Settings }),
			Help:  "fields, roots and variables that [follow the deployment](docs/reference/copies/settings.md)",
			Notes: "Each copy keeps its startup value, unless that was generated at random.",
		},
		{
			Key: "join", value: trimmed.in(func(s *Settings) *string { return &s.Copies.Join }),
			Help: "function or line [at which a copy joins](docs/reference/copies/joining.md) the others, or `after` and a function",
		},
		{
			Key: "active", value: active.in(func(s *Settings) *string { return &s.Copies.Active }),
			Help: "`one` lets only [one copy serve](docs/servers/active.md), and needs no roots; the default is `all`",
		},
		{
			Key: "shutdown", value: oneOf("own", "shared").in(func(s *Settings) *string { return &s.Copies.Shutdown }),
			Help:  "`own` keeps [a copy's shutdown](docs/reference/copies/shutdown.md) from changing the state, within its `grace`",
			Notes: "The default is `own` with one active copy, and otherwise `shared`.",
		},
		{
			Key: "inherit", value: inherited.in(func(s *Settings) *[]string { return &s.Copies.Inherit }),
			Help: "statements whose work [a successor inherits](#inherit)",
		},
		{
			Key: "unlocked", value: oneOf("allow").in(func(s *Settings) *string { return &s.Copies.Unlocked }),
			Help: "`allow` permits changes to the state without a shared lock",
		},
		{
			Key: "statistics", value: storedNames.in(func(s *Settings) *[]string { return &s.Copies.Statistics }),
			Help:  "fields, struct types and roots whose counters are [stored late](docs/reference/copies/statistics.md)",
			Notes: "`init` lists none, and `init -force` keeps the key.",
		},
		{
			Key: "accept", value: names.in(func(s *Settings) *[]string { return &s.Copies.Accept }),
			Help: "[findings](docs/reference/findings.md#copies) that neither fail `distgear check` nor warn in a build, each as `CODE` or `CODE:NAME`",
		},
		{
			Key: "hidden", value: storedNames.in(func(s *Settings) *[]string { return &s.Copies.Hidden }),
			Help: "fields, types and roots that [no view shows](docs/reference/copies/secrets.md#what-is-hidden)",
		},
		{
			Key: "shown", value: storedNames.in(func(s *Settings) *[]string { return &s.Copies.Shown }),
			Help: "names that an earlier build hid, and that views may show again",
		},
		{
			Key: "dropped", value: storedNames.in(func(s *Settings) *[]string { return &s.Copies.Dropped }),
			Help: "names that the stored state has and [this build lacks](docs/servers/upgrading.md), such as `main.Cart.coupon`",
		},
		{
			Key: "added", value: storedNames.in(func(s *Settings) *[]string { return &s.Copies.Added }),
			Help: "names that this build has and the stored state lacks",
		},
		{
			Key: "renamed", value: renamings.in(func(s *Settings) *[]string { return &s.Copies.Renamed }),
			Help: "old and new names, also of packages, as in `main.Cart.sum=main.Cart.total` or as a YAML mapping",
		},
		{
			Key: "empty", value: storedNames.in(func(s *Settings) *[]string { return &s.Copies.Empty }),
			Help: "fields in which a stored nil map [becomes an empty map](docs/servers/upgrading.md#add-a-field)",
		},
	}},

	{"deployment", Servers, []*Setting{
		{
			Key: "state", Variable: "DISTGEAR_STATE",
			value: trimmed.as("name").in(func(s *Settings) *string { return &s.State }),
			Help:  "name of the state at the hub", Default: "the program's name",
			Notes: "`DISTGEAR_RUN` and the flag `-name` also set it.",
		},
		{
			Key: "lease", Variable: "DISTGEAR_LEASE",
			value: lease.in(func(s *Settings) *time.Duration { return &s.Lease }),
			Help:  "how long the hub waits for an unresponsive copy, from `200ms` to `1h`", Default: "three times the hub's `ttl`",
		},
		{
			Variable: "DISTGEAR_PROBE",
			value:    trimmed.in(func(s *Settings) *string { return &s.Probe }),
			Help:     "address at which `/readyz` reports whether the copy can accept clients",
		},
		{
			Variable: "DISTGEAR_WATCHDOG",
			value:    trimmed.in(func(s *Settings) *string { return &s.Watchdog }),
			Help:     "URL of the server; the active copy is killed if it does not respond there",
		},
	}},
}

// All returns the settings of the given products in the order of the table, or all settings if none is given.
func All(products ...Product) (all []*Setting) {
	for _, group := range Groups {
		if len(products) == 0 || slices.Contains(products, group.Product) {
			all = append(all, group.Settings...)
		}
	}
	return all
}

// IgnoredByCopies returns the settings that apply only to a program with a home process.
func IgnoredByCopies() []*Setting {
	return slices.DeleteFunc(All(Programs), func(s *Setting) bool { return s.AlsoCopies })
}

// Named returns the setting with the given Name. It panics if there is none: names are constants of the caller.
func Named(name string) *Setting {
	for _, s := range All() {
		if s.Name() == name {
			return s
		}
	}
	panic("settings: no setting is named " + name)
}

// HasValue reports whether the setting is set in the given Settings, to something other than an empty list.
func (s *Setting) HasValue(in *Settings) bool { return s.isSet(in) && !s.value.isEmptyList(in) }

func (s *Setting) isSet(in *Settings) bool { return s.value != nil && s.value.isSet(in) }
