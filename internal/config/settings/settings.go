// Package settings reads the configuration that comes from outside a program: flags, the DISTGEAR_
// variables and distgear.yaml. Nodes and the command line both use it.
//
//	s := settings.Settings{Hub: fromTheProgram}
//	err := s.Fill("distgear.yaml")
//
// One table, Groups, describes every setting. Parsing, flags, their help, the keys that errors list and
// the tables of docs/reference/configuration.md all derive from it.
//
// # Files
//
//   - table.go: the table
//   - kinds.go: how values are parsed; copies.go, machines.go, patience.go and survival.go have the special kinds
//   - settings.go, configfile.go, yamltext.go, flags.go: the sources and their precedence
//   - unread.go, placement.go: mistakes that could lose or expose data; warnings.go: harmless ones
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

const envPrefix = "DISTGEAR_"

// Settings holds the values of the settings that Groups describes. A zero field is not set.
type Settings struct {
	Cluster, Name, Hub, Serve, Route, Peers, Dir, Token, Credentials string
	TLS, Rights, EncryptionKeys                                      string
	TLSOptional, NoDirect                                            bool
	Labels                                                           map[string]string
	TTL                                                              time.Duration
	MemoryBudget, ProgramMemory, RetainBytes                         int64

	// Home and Spread place the goroutines of a woven program.
	Home, Spread []string

	// Run describes a program run at a hub.
	Run Run

	// Survive, Repeat, Grace and Losses say what becomes of the goroutines of a member that is lost or leaves: see survival.go.
	Survive Survive
	Repeat  []string
	Grace   time.Duration
	Losses  int

	// Paged and Memory say which maps of a woven program are paged, and how much memory it has.
	// Memory is as the user wrote it.
	Paged  []string
	Memory string

	// Local lists the directories that each machine of a woven program has for itself.
	Local []string

	// Machines lets the other machines of a woven program do more by themselves.
	Machines Machines

	// State and Lease are the name of the state that Copies share at a hub, and how long the hub waits for a silent copy.
	Copies Copies
	State  string
	Lease  time.Duration

	// Patience is nil unless it is set, since zero has a meaning: see patience.go.
	Patience *time.Duration

	// Probe is the address at which the launcher of copies answers probes.
	Probe string

	// Forward, Announce and Watchdog are for copies with one active copy: see launch.Standby. The first two are also for the
	// home of a direct run.
	Forward, Announce, Watchdog string

	Warnings []string // set by Fill: harmless settings that are probably mistakes
}

// Run holds the settings of a program run as the user wrote them. The launcher checks them only if it
// uses them, so a wrong one stops neither a node nor a run without a hub.
type Run struct{ Name, Role, Members, Workers, Durable, Direct string }

// A source holds the settings of the environment or of a file.
type source struct {
	values Settings
	given  map[*Setting]bool // includes settings whose value is zero or invalid
	faults []fault
}

// A fault is a problem of a source. Its error names the variable, or the file and line.
type fault struct {
	setting *Setting // nil unless the problem is the value of a setting
	err     error
}

// Fill sets the zero fields from the environment, and then from file, which need not exist. Hub and
// Serve are set together, from one source. A misnamed variable or file is an error if ignoring it could
// lose or expose data. Harmless mistakes only add to Warnings.
//
// The error lists all problems. Each names the variable, or the file and line, and says what to
// change. The valid values are set even then.
func (s *Settings) Fill(file string) error {
	env, f := readEnvironment(), readConfigFile(file)

	// False in the environment overrides true in the file, although it leaves the field zero.
	for setting := range env.given {
		if setting.value.typeName() == boolType {
			f.discard(setting)
		}
	}

	s.Warnings = nil
	s.warnIgnoredPlacement(&env.values)
	if err := errors.Join(s.merge(env), s.merge(f), s.checkUnread(file)); err != nil {
		return err
	}

	s.warnContradictions()
	s.warnOddDirectories("local", s.Local)
	s.warnOddDirectories("common", s.Machines.Common)
	s.warnCommonWithinLocal()
	return nil
}

// OfFile returns the settings of a file, whatever the environment says.
func OfFile(file string) (s Settings, err error) {
	err = s.merge(readConfigFile(file))
	return s, err
}

// SetDefaults sets the zero fields of s from those of defaults.
func (s *Settings) SetDefaults(defaults Settings) {
	if s.Hub != "" || s.Serve != "" { // one source decides the placement
		defaults.Hub, defaults.Serve = "", ""
	}
	for _, setting := range All() {
		if setting.value != nil && !setting.isSet(s) {
			setting.value.copyField(s, &defaults)
		}
	}
}

// merge sets the zero fields of s from a source, and returns the problems of that source.
func (s *Settings) merge(from *source) error {
	var errs []error
	for _, f := range from.faults {
		isOverridden := f.setting != nil && f.setting.isSet(s)
		if !isOverridden || !f.setting.value.isLazy() {
			errs = append(errs, f.err)
		}
	}

	s.SetDefaults(from.values)
	return errors.Join(errs...)
}

// add records a setting whose value set parses. where is the prefix of its error.
func (src *source) add(setting *Setting, where string, set func(*Settings) error) {
	if src.given == nil {
		src.given = map[*Setting]bool{}
	}
	src.given[setting] = true

	var parsed Settings
	if err := set(&parsed); err != nil {
		src.faults = append(src.faults, fault{setting, fmt.Errorf("%s: %w", where, err)})
		return
	}

	if setting.isSet(&parsed) {
		setting.value.copyField(&src.values, &parsed)
	}
}

// discard makes the source behave as if it lacked the setting.
func (src *source) discard(setting *Setting) {
	setting.value.copyField(&src.values, &Settings{})
	src.faults = slices.DeleteFunc(src.faults, func(f fault) bool { return f.setting == setting })
}

// readEnvironment reads the DISTGEAR_ variables. An empty one is not set.
func readEnvironment() *source {
	env := &source{}
	for _, setting := range All() {
		if setting.Variable == "" || setting.value == nil {
			continue
		}
		if text := os.Getenv(setting.Variable); text != "" {
			env.add(setting, setting.Variable, func(s *Settings) error { return setting.value.setText(s, text) })
		}
	}

	env.values.State = cmp.Or(env.values.State, env.values.Run.Name) // DISTGEAR_RUN names a state too
	return env
}
