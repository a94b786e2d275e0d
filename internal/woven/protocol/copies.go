package protocol

// This file is what copies of a server say to their hub beyond what members do. Copies have no home, and
// are numbered from 2. A copy gets no Greeting: its Welcome is followed by Names, with the whole catalogue.

// A Root is the hub's record of an object that each copy also makes for itself before it joins.
type Root struct {
	// Path leads from the name of a root to the object: "srv" is the variable, "srv*" what that points
	// to, and "srv*.carts*" the map in its field.
	Path   string
	Object uint64

	// IsVariable is set for a root proper, which keeps its object alive. The others may name freed objects.
	IsVariable bool

	Fields []byte // what copies have given a first value; the hub does not read it
}

// Root appends a root, without RecordRoot.
func (w *Writer) Root(root Root) {
	w.Text(root.Path)
	w.Object(root.Object)
	w.Bool(root.IsVariable)
	w.Bytes(root.Fields)
}

// Root reads a root.
func (r *Reader) Root() Root {
	return Root{Path: r.Text(), Object: r.Object(), IsVariable: r.Bool(), Fields: r.Bytes()}
}

// The values of EnvActive and EnvShutdown that change something.
const (
	ActiveOne   = "one"
	ShutdownOwn = "own"
)

// The environment variables of a copy. Lists are separated by commas.
const (
	// EnvRoots makes a process a copy. It lists the roots, as the compiled code names them to the runtime.
	EnvRoots = "DISTGEAR_WOVEN_ROOTS"

	// EnvOwn and EnvShared list fields, such as "main.server.addr", that differ from their default.
	EnvOwn    = "DISTGEAR_WOVEN_OWN"
	EnvShared = "DISTGEAR_WOVEN_SHARED"

	// EnvJoin is not empty if the compiled code says when to join. It has the user's name for that place.
	EnvJoin = "DISTGEAR_WOVEN_JOIN"

	// EnvMustJoin, unless empty, makes a copy without EnvJoin exit with ExitRefused rather than answer a client
	// before it has joined. It is the name of the user's variable that asks for that.
	EnvMustJoin = "DISTGEAR_WOVEN_MUST_JOIN"

	// EnvAccept lists the findings that the user accepts. A copy does not report those that it observes itself.
	EnvAccept = "DISTGEAR_WOVEN_ACCEPT"

	// EnvUnlocked is "allow" if a copy may change its roots without a shared lock.
	EnvUnlocked = "DISTGEAR_WOVEN_UNLOCKED"

	// EnvActive is ActiveOne if one copy serves while the others stand by. That also makes a process without roots a copy.
	EnvActive = "DISTGEAR_WOVEN_ACTIVE"

	// EnvShutdown is ShutdownOwn if a copy drains at SIGTERM, and its shutdown code leaves the state alone. EnvGrace
	// bounds that.
	EnvShutdown = "DISTGEAR_WOVEN_SHUTDOWN"

	// EnvSettings lists the fields whose values follow the deployment.
	EnvSettings = "DISTGEAR_WOVEN_SETTINGS"

	// EnvHidden lists the fields, types and roots that no view is to show, and EnvShown those that views may show again.
	EnvHidden = "DISTGEAR_WOVEN_HIDDEN"
	EnvShown  = "DISTGEAR_WOVEN_SHOWN"

	// EnvDropped, EnvAdded, EnvEmpty and EnvRenamed list the types and fields in which this build may differ from
	// the stored state. An entry of the last is the old name, "=", and the new one.
	EnvDropped = "DISTGEAR_WOVEN_DROPPED"
	EnvAdded   = "DISTGEAR_WOVEN_ADDED"
	EnvEmpty   = "DISTGEAR_WOVEN_EMPTY"
	EnvRenamed = "DISTGEAR_WOVEN_RENAMED"

	// EnvDefaultState is the name of the state if the user has not chosen it, and else empty. Such a name may be that of
	// another program's state by chance.
	EnvDefaultState = "DISTGEAR_WOVEN_DEFAULT_STATE"

	// EnvCompare, unless empty, makes a copy compare its build with the catalogue, and exit before any code of the
	// program runs: with 0 and any warnings, or with ExitRefused and the reasons. It changes nothing at the hub.
	EnvCompare = "DISTGEAR_WOVEN_COMPARE"
)
