package protocol

// The environment variables that let other machines do more by themselves. Each is a list with commas, and only
// home reads it.
const (
	// EnvCommon lists the folders that all machines mount. A relative one lies in the directory that home is started in.
	EnvCommon = "DISTGEAR_WOVEN_COMMON"

	// EnvCommands lists the programs whose child processes may run on any machine, by their names or paths.
	EnvCommands = "DISTGEAR_WOVEN_COMMANDS"

	// EnvCAnywhere lists the packages whose C may run in any process: see placement.ListsPackage.
	EnvCAnywhere = "DISTGEAR_WOVEN_C_ANYWHERE"
)
