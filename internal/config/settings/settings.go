// Package settings reads the configuration that comes from outside a program: the DISTGEAR_
// variables (settings.go) and distgear.yaml (configfile.go). Nodes and the command line both use it.
package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/net/membership"
)

// Settings holds the fields of distgear.Config that can also be set in the environment or in a file.
type Settings struct {
	Cluster, Name, Hub, Serve, Route, Peers, Dir, Token, Credentials string
	TLS, Rights, EncryptionKeys                                      string
	TLSOptional, NoDirect                                            bool
	Labels                                                           map[string]string
	TTL                                                              time.Duration
	MemoryBudget, ProgramMemory, RetainBytes                         int64

	// Home and Spread place the goroutines of a woven program. They have no variables, because
	// DISTGEAR_HOME reads like the name of a directory.
	Home, Spread []string

	// Survive, Repeat, Grace and Losses say what becomes of the goroutines of a member that is lost or leaves: see survival.go.
	Survive Survive
	Repeat  []string
	Grace   time.Duration
	Losses  int

	// Paged and Memory say which maps of a woven program are paged, and how much memory it has.
	// Memory is as the user wrote it.
	Paged  []string
	Memory string

	// Local lists the folders that each machine of a woven program has for itself.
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

	Warnings []string // set by Fill: settings that are probably mistakes
}

// rawSettings holds the settings of one source: the environment or a file.
type rawSettings struct {
	Cluster, Name, Hub, Serve, Route, Peers, Dir, Token, Credentials string
	TLS, TLSOptional, Rights, NoDirect, EncryptionKeys               string
	Labels                                                           map[string]string
	TTL, State, Lease, Grace, Losses, Patience, Probe                string
	Forward, Announce, Watchdog                                      string
	Memory, MemoryBudget, MapMemory, ProgramMemory, RetainBytes      string
	Copies                                                           Copies
	Machines                                                         Machines
	Survive                                                          Survive
	Home, Spread, Paged, Local, Repeat                               []string
}

// settingNames are the settings of a node. In the environment they are in upper case, after
// envPrefix.
var settingNames = []string{"cluster", "name", "hub", "serve", "route", "peers", "dir", "token", "credentials", "labels", "ttl", "memory_budget", "map_memory", "program_memory", "retain_bytes", "tls", "tls_optional", "rights", "no_direct", "encryption_keys"}

// fileKeys are the keys of the file.
var fileKeys = slices.Concat(settingNames, []string{"home", "spread", "paged", "memory", "local", "state", "lease", "patience"}, namesOfSurvival, KeysOfMachines, keysOfCopies)

// variableNames are the settings that the environment may have: those of a node and of a woven program.
var variableNames = slices.Concat(settingNames, []string{"paged", "memory", "local", "page_dir", "run", "role", "members", "durable", "direct", "modes", "cache", "unverified_go", "state", "lease", "patience", "probe", "forward", "announce", "watchdog"}, namesOfSurvival, variablesOfMachines)

const envPrefix = "DISTGEAR_"

// stringField returns the field of the named setting, or nil if there is none or it is not a
// string.
func (f *rawSettings) stringField(name string) *string {
	switch name {
	case "cluster":
		return &f.Cluster
	case "name":
		return &f.Name
	case "hub":
		return &f.Hub
	case "serve":
		return &f.Serve
	case "route":
		return &f.Route
	case "peers":
		return &f.Peers
	case "dir":
		return &f.Dir
	case "token":
		return &f.Token
	case "credentials":
		return &f.Credentials
	case "tls":
		return &f.TLS
	case "tls_optional":
		return &f.TLSOptional
	case "no_direct":
		return &f.NoDirect
	case "rights":
		return &f.Rights
	case "encryption_keys":
		return &f.EncryptionKeys
	case "memory":
		return &f.Memory
	case "memory_budget":
		return &f.MemoryBudget
	case "map_memory":
		return &f.MapMemory
	case "program_memory":
		return &f.ProgramMemory
	case "retain_bytes":
		return &f.RetainBytes
	case "ttl":
		return &f.TTL
	case "state":
		return &f.State
	case "lease":
		return &f.Lease
	case "patience":
		return &f.Patience
	case "grace":
		return &f.Grace
	case "losses":
		return &f.Losses
	}
	return nil
}

// Fill sets the zero fields from the environment, and then from file, which need not exist. Hub and
// Serve are set together, from one source. Settings that contradict each other or have no effect
// only add to Warnings, so that programs that have them still run.
//
// The error lists all problems. Each names the variable, or the file and line, and says what to
// change.
func (s *Settings) Fill(file string) error {
	env, envErr := readEnvironment()
	f, fileErr := readConfigFile(file)
	if err := errors.Join(envErr, fileErr); err != nil {
		return err
	}

	// False in the environment overrides true in the file.
	if env.TLSOptional != "" {
		f.TLSOptional = ""
	}
	if env.NoDirect != "" {
		f.NoDirect = ""
	}

	s.Warnings, s.Copies = nil, f.Copies
	s.warnIgnoredPlacement(env)
	s.warnMisspelled(file)
	if err := errors.Join(s.merge(env, "environment"), s.merge(f, file)); err != nil {
		return err
	}
	s.warnContradictions()
	s.warnOddFolders("local", s.Local)
	s.warnOddFolders("common", s.Machines.Common)
	s.warnOfCommonFolders()
	return nil
}

// OfFile returns the settings of a file, whatever the environment says.
func OfFile(file string) (s Settings, err error) {
	f, err := readConfigFile(file)
	if err == nil {
		s.Copies = f.Copies
		err = s.merge(f, file)
	}
	return s, err
}

// readEnvironment reads the DISTGEAR_ variables.
func readEnvironment() (*rawSettings, error) {
	env := &rawSettings{Memory: os.Getenv(envPrefix + "MEMORY"), Lease: os.Getenv(envPrefix + "LEASE")}
	env.Patience, env.Probe = os.Getenv(envPrefix+"PATIENCE"), os.Getenv(envPrefix+"PROBE")
	env.Forward, env.Announce, env.Watchdog = os.Getenv(envPrefix+"FORWARD"), os.Getenv(envPrefix+"ANNOUNCE"), os.Getenv(envPrefix+"WATCHDOG")
	env.State = cmp.Or(strings.TrimSpace(os.Getenv(envPrefix+"STATE")), os.Getenv(envPrefix+"RUN"))
	if paged := os.Getenv(envPrefix + "PAGED"); paged != "" {
		env.Paged = SplitList(paged)
	}
	if local := os.Getenv(envPrefix + "LOCAL"); local != "" {
		env.Local = SplitFolders(local)
	}

	for _, name := range settingNames {
		v := os.Getenv(envPrefix + strings.ToUpper(name))
		if to := env.stringField(name); to != nil {
			*to = v
		} else if v != "" {
			labels, err := parseLabels(v)
			if err != nil {
				return nil, fmt.Errorf("%s%s: %w", envPrefix, strings.ToUpper(name), err)
			}
			env.Labels = labels
		}
	}
	return env, errors.Join(env.readSurvivalVariables(), env.Machines.readVariables())
}

// parseLabels parses a list such as "zone=a, ssd=yes".
func parseLabels(s string) (map[string]string, error) {
	var pairs []string
	for pair := range strings.SplitSeq(s, ",") {
		if pair = strings.TrimSpace(pair); pair != "" {
			pairs = append(pairs, pair)
		}
	}

	labels, err := membership.ParseLabels(pairs)
	if err == nil && len(labels) < len(pairs) {
		err = fmt.Errorf("a label is there twice in %q", s)
	}
	return labels, err
}

// SplitList splits a list of names at commas, semicolons and white space.
func SplitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// SplitFolders splits a list of folders at commas, semicolons, colons and the ends of lines. A name
// may contain spaces. It replaces a leading ~ by the user's home, and the word all by the root.
func SplitFolders(s string) []string {
	folders := []string{}
	for folder := range strings.FieldsFuncSeq(s, func(r rune) bool { return strings.ContainsRune(",;:\n", r) }) {
		folder = strings.TrimSpace(folder)
		if home, err := os.UserHomeDir(); err == nil && (folder == "~" || strings.HasPrefix(folder, "~/")) {
			folder = home + folder[1:]
		}

		if folder == "all" {
			folder = "/"
		}
		if folder != "" {
			folders = append(folders, folder)
		}
	}
	return folders
}

// merge sets the zero fields of s from f. from names the source in errors.
func (s *Settings) merge(f *rawSettings, from string) error {
	for _, x := range []struct {
		to *string
		v  string
	}{
		{&s.Cluster, f.Cluster}, {&s.Name, f.Name}, {&s.Dir, f.Dir}, {&s.Token, f.Token}, {&s.Credentials, f.Credentials},
		{&s.Route, strings.TrimSpace(f.Route)}, {&s.Peers, strings.TrimSpace(f.Peers)}, {&s.Memory, strings.TrimSpace(f.Memory)},
		{&s.TLS, strings.TrimSpace(f.TLS)}, {&s.Rights, strings.TrimSpace(f.Rights)}, {&s.State, strings.TrimSpace(f.State)},
		{&s.Probe, strings.TrimSpace(f.Probe)}, {&s.Forward, strings.TrimSpace(f.Forward)},
		{&s.Announce, strings.TrimSpace(f.Announce)}, {&s.Watchdog, strings.TrimSpace(f.Watchdog)},
		{&s.EncryptionKeys, f.EncryptionKeys},
	} {
		if *x.to == "" {
			*x.to = x.v
		}
	}

	if s.Hub == "" && s.Serve == "" { // one source decides the placement
		s.Hub, s.Serve = strings.TrimSpace(f.Hub), strings.TrimSpace(f.Serve)
	}
	if s.Labels == nil {
		s.Labels = maps.Clone(f.Labels)
	}
	if s.Home == nil {
		s.Home = f.Home
	}
	if s.Paged == nil {
		s.Paged = f.Paged
	}
	if s.Local == nil {
		s.Local = f.Local
	}
	s.Machines.Fill(f.Machines)
	if s.Spread == nil {
		s.Spread = f.Spread
	}
	if s.TTL == 0 && f.TTL != "" {
		d, err := durations.Parse(f.TTL)
		if err != nil {
			return fmt.Errorf("ttl in %s: %w", from, err)
		}
		s.TTL = d
	}
	if err := errors.Join(s.mergeLease(f.Lease, from), s.mergePatience(f.Patience, from), s.mergeSurvival(f, from)); err != nil {
		return err
	}
	if err := errors.Join(mergeFlag(&s.TLSOptional, "tls_optional", f.TLSOptional, from), mergeFlag(&s.NoDirect, "no_direct", f.NoDirect, from)); err != nil {
		return err
	}
	return errors.Join(
		mergeSize(&s.MemoryBudget, "memory_budget", f.MemoryBudget, from),
		mergeSize(&s.MemoryBudget, "map_memory", f.MapMemory, from), // the earlier name
		mergeSize(&s.ProgramMemory, "program_memory", f.ProgramMemory, from),
		mergeSize(&s.RetainBytes, "retain_bytes", f.RetainBytes, from),
	)
}

// mergeSize sets a size that is still zero from the text of a setting.
func mergeSize(size *int64, name, text, from string) (err error) {
	if *size != 0 || text == "" {
		return nil
	}
	if *size, err = bytesize.Parse(text); err != nil {
		return fmt.Errorf("%s in %s: %w", name, from, err)
	}
	return nil
}

// mergeFlag sets a flag if its text says so.
func mergeFlag(flag *bool, name, text, from string) error {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "yes", "on", "1":
		*flag = true
	case "", "false", "no", "off", "0":
	default:
		return fmt.Errorf("%s in %s is %q: want true or false", name, from, text)
	}
	return nil
}

func (s *Settings) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// warnIgnoredPlacement warns if the program overrides a different Hub or Serve in the environment.
func (s *Settings) warnIgnoredPlacement(env *rawSettings) {
	if s.Hub == "" && s.Serve == "" || env.Hub == "" && env.Serve == "" {
		return
	}
	if env.Hub == s.Hub && env.Serve == s.Serve || env.Serve == "" && sharesPort(s.Serve, env.Hub) {
		return
	}
	s.warn("DISTGEAR_HUB and DISTGEAR_SERVE are not used: the program itself says where its node stands (Hub %q, Serve %q)", address.Redact(s.Hub), address.Redact(s.Serve))
}

// warnMisspelled warns of variables and files that are not read because their names are slightly
// wrong.
func (s *Settings) warnMisspelled(file string) {
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		short, ok := strings.CutPrefix(strings.ToUpper(name), envPrefix)
		if !ok || slices.Contains(variableNames, strings.ToLower(short)) && name == strings.ToUpper(name) {
			continue
		}
		if f := suggestSetting(strings.ToLower(short), variableNames); f != "" {
			s.warn("the variable %s is not read: is %s%s meant?", name, envPrefix, strings.ToUpper(f))
		}
	}

	other := strings.TrimSuffix(file, filepath.Ext(file)) + ".yml"
	if _, err := os.Stat(file); err == nil || other == file {
		return
	}
	if _, err := os.Stat(other); err == nil {
		s.warn("%s is not read: rename it to %s", other, file)
	}
}

// warnOddFolders warns of entries that are probably not meant as the name of one folder.
func (s *Settings) warnOddFolders(key string, folders []string) {
	for _, folder := range folders {
		if strings.ContainsAny(folder, "*?$") || strings.Contains(folder, " /") {
			s.warn("%s has %q, which is taken as the name of one folder: separate folders by commas, and use no patterns or variables", key, folder)
		}
	}
}

// warnContradictions warns of settings that exclude each other or have no effect.
func (s *Settings) warnContradictions() {
	if s.Serve != "" && s.Hub != "" && !sharesPort(s.Serve, s.Hub) {
		s.warn("Serve and Hub are both set: this process hosts a hub of its own at %s and does not join the one at %s; remove one of the two", address.Redact(s.Serve), address.Redact(s.Hub))
	}
	if s.Route != "" && s.Peers == "" && s.Serve != "" {
		s.warn("Route is set and Peers is not: this is the only hub of its cluster, and nothing outlives it in others; set Peers to the routes of all three")
	}
	if s.MemoryBudget != 0 && s.Serve != "" && s.Dir == "" {
		s.warn("MemoryBudget or MapMemory has no effect: a hub without Dir keeps everything in memory")
	}
	if s.TLSOptional && (s.TLS == "" || s.Serve == "") {
		s.warn("TLSOptional has no effect: it is for a process that hosts a hub and has TLS")
	}

	externalNATS := strings.Contains(s.Serve, "://")
	if s.Serve != "" && !externalNATS {
		if s.Credentials != "" {
			s.warn("Credentials have no effect: they are for a NATS of others, and this process hosts a hub, which wants a Token")
		}
		return
	}

	why := "this process hosts no hub (Serve is not set)"
	if externalNATS {
		why = "the ledger is kept by the NATS at " + address.Redact(s.Serve)
	}
	for _, x := range []struct{ name, v string }{{"Dir", s.Dir}, {"Route", s.Route}, {"Peers", s.Peers}} {
		if x.name == "Dir" && s.Serve == "" && s.Hub == "" { // a process that is alone keeps its data there
			continue
		}
		if externalNATS && x.name == "Dir" && x.v != "" {
			if s.MemoryBudget == 0 {
				s.warn("Dir holds only what does not fit into memory: %s", why)
			}
		} else if x.v != "" && !(externalNATS && x.name == "Peers") { // Peers with an external NATS is an error later
			s.warn("%s has no effect: %s", x.name, why)
		}
	}
}

// sharesPort reports whether an address in hub has the port of serve, and so may be this process's
// own. That is no contradiction: all processes of a cluster may have the same settings.
func sharesPort(serve, hub string) bool {
	_, port, err := net.SplitHostPort(serve)
	return err == nil && slices.ContainsFunc(strings.Split(hub, ","), func(u string) bool {
		u = strings.TrimSpace(u)
		if _, host, ok := strings.Cut(u, "://"); ok {
			u = host
		}
		_, p, err := net.SplitHostPort(u)
		return err == nil && p == port
	})
}

// suggestSetting returns the setting that name is probably a misspelling of, or "".
func suggestSetting(name string, among []string) string {
	i := slices.IndexFunc(among, func(f string) bool { return spelling.Distance(name, f) <= 1 })
	if i < 0 {
		return ""
	}
	return among[i]
}
