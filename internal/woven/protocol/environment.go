package protocol

// The environment variables by which a launcher sets up a woven process. The process removes them
// before the program can see them. Members read only EnvLink, EnvChunks, EnvLauncher, EnvLabel,
// EnvGrace and EnvCapacity, and get the rest from home.
const (
	// EnvLink is the number of an inherited stream socket that leads to the hub. Without it the
	// program runs alone.
	EnvLink = "DISTGEAR_WOVEN_LINK"

	// EnvChunks is the number of a second such socket, for the chunks of lazy arrays. Without it the
	// process gets all arrays whole.
	EnvChunks = "DISTGEAR_WOVEN_CHUNKS"

	// EnvLauncher is the same for the processes that were started together, and so see the same
	// files with the same rights. A member with another value than home's uses files through home.
	EnvLauncher = "DISTGEAR_WOVEN_LAUNCHER"

	// EnvLabel is the Label of the process. The process announces it to the others.
	EnvLabel = "DISTGEAR_WOVEN_LABEL"

	// EnvEcho is for tests: the milliseconds within which a signal from the launcher and the same one from
	// another sender count as one. The default is 1000.
	EnvEcho = "DISTGEAR_WOVEN_ECHO"

	// EnvLocal lists, separated by commas, the folders that are each machine's own. A relative one
	// lies in the directory that each process is started in.
	EnvLocal = "DISTGEAR_WOVEN_LOCAL"

	// EnvMembers is the number of members that home waits for before it runs any code of the
	// program. A member counts once it is ready for goroutines, or has left.
	EnvMembers = "DISTGEAR_WOVEN_MEMBERS"

	// EnvModes lists modes, separated by commas: ModeExplain, ModeVerify, ModeRace, ModeUnused, ModeWatched, ModeProgress.
	EnvModes = "DISTGEAR_WOVEN_MODES"

	// EnvHome and EnvSpread list, separated by commas, the goroutines that stay where they are
	// started, and those that are dealt out to all processes in turn. EnvHome comes first. An
	// entry is the function that is started or has the go statement, with the literals in it
	// ("main.worker", "main.(*Pool).run"), a package, a place ("main.go:31"), or "all".
	EnvHome   = "DISTGEAR_WOVEN_HOME"
	EnvSpread = "DISTGEAR_WOVEN_SPREAD"

	// EnvPaged lists, separated by commas, the maps that are paged however much memory there is:
	// a package-level variable ("main.customers"), or the type that values point to ("main.Customer").
	EnvPaged = "DISTGEAR_WOVEN_PAGED"

	// EnvMemory is the number of bytes that the user allows a process, if any. EnvMachineMemory is
	// what home's machine or container has.
	EnvMemory        = "DISTGEAR_WOVEN_MEMORY"
	EnvMachineMemory = "DISTGEAR_WOVEN_MACHINE_MEMORY"
)

// The modes. What they report goes to home's standard error, in lines that begin with "distgear: ".
const (
	ModeExplain = "explain" // say which goroutines travel, and what keeps others from it
	ModeVerify  = "verify"  // end the program at a change that no write barrier saw
	ModeRace    = "race"    // end the program at unsynchronised changes in different processes
	ModeUnused  = "unused"  // say at the end if no member has had any work, and why
	ModeSteps   = "steps"   // for tests: commit only finished steps, as copies do
	ModeWatched = "watched" // report an Activity, which costs a little for each goroutine and each wait

	ModeProgress = "progress" // report only the Progress of an Activity, which costs far less
)

// Exit codes that are not the program's own.
const (
	ExitFatal   = 2  // as after a panic
	ExitRefused = 3  // of a member that cannot take part in the run, which goes on without it
	ExitFinding = 66 // ModeVerify or ModeRace has found something; the code of Go's race detector
)
