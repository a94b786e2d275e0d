package settings

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/net/address"
)

func (s *Settings) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// warnIgnoredPlacement warns if the program overrides a different Hub or Serve in the environment.
func (s *Settings) warnIgnoredPlacement(env *Settings) {
	if s.Hub == "" && s.Serve == "" || env.Hub == "" && env.Serve == "" {
		return
	}
	if env.Hub == s.Hub && env.Serve == s.Serve || env.Serve == "" && sharesPort(s.Serve, env.Hub) {
		return
	}
	s.warn("DISTGEAR_HUB and DISTGEAR_SERVE are not used: the program sets them itself (Hub %q, Serve %q)", address.Redact(s.Hub), address.Redact(s.Serve))
}

// warnOddDirectories warns of entries that are probably not meant as the name of one directory.
func (s *Settings) warnOddDirectories(key string, dirs []string) {
	for _, dir := range dirs {
		if strings.ContainsAny(dir, "*?$") || strings.Contains(dir, " /") {
			s.warn("%s lists %q, which is treated as the name of one directory: separate directories with commas, and do not use patterns or variables", key, dir)
		}
	}
}

// warnCommonWithinLocal warns of common directories that cannot have their effect.
func (s *Settings) warnCommonWithinLocal() {
	for _, dir := range s.Machines.Common {
		for _, local := range s.Local {
			if below, err := filepath.Rel(local, dir); err == nil && filepath.IsLocal(below) {
				s.warn("common lists %s, which is inside the local directory %s and is therefore local to each machine: remove one of the two", dir, local)
			}
		}
	}
}

// warnContradictions warns of harmless settings that have no effect. CheckPlacement refuses the others.
func (s *Settings) warnContradictions() {
	if s.MemoryBudget != 0 && s.Serve != "" && (s.Dir == "" || s.Dir == InMemory) {
		s.warn("MemoryBudget has no effect: a hub without Dir keeps everything in memory")
	}
	if s.TLSOptional && (s.TLS == "" || s.Serve == "") {
		s.warn("TLSOptional has no effect: it is for a process that hosts a hub and has TLS")
	}

	externalNATS := strings.Contains(s.Serve, "://")
	if s.Serve != "" && !externalNATS {
		if s.Credentials != "" {
			s.warn("Credentials have no effect: they are for external NATS servers, and this process hosts a hub, which uses a Token")
		}
		return
	}

	why := "Hub is set, so this process joins the hub at " + address.Redact(s.Hub)
	if externalNATS {
		why = "the ledger is kept by the NATS at " + address.Redact(s.Serve)
	} else if s.Hub == "" {
		return
	}

	if externalNATS && s.Dir != "" && s.Dir != InMemory && s.MemoryBudget == 0 {
		s.warn("Dir holds only what does not fit into memory: %s", why)
	}
	if s.Route != "" {
		s.warn("Route has no effect: %s", why)
	}
	if s.Peers != "" && !externalNATS { // there the hub refuses them
		s.warn("Peers has no effect: %s", why)
	}
}

// sharesPort reports whether an address in hub has the port of serve, and so may be this process's
// own. That needs no warning: the environment of a hub's machine often names the hub for other programs.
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
