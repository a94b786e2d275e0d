package syscall

// This file lets a member read the environment without envLock. To take a shared lock needs a checkpoint, and
// packages os/exec and net read the environment just when they have pipes or sockets, and can take none.

import (
	"internal/distgear/member"
	"internal/stringslite"
	"sync/atomic"
)

// dgEnvironment is shared. It is a copy of envs, or nil while that changes.
var dgEnvironment atomic.Pointer[[]string]

func init() { dgPublishEnvironment() }

func dgPublishEnvironment() {
	envLock.RLock()
	defer envLock.RUnlock()

	entries := append([]string(nil), envs...)
	dgEnvironment.Store(&entries)
}

// dgPublishedEnvironment returns nil if the caller is to take the lock.
func dgPublishedEnvironment() *[]string {
	if !member.FollowsEffects {
		return nil
	}
	return dgEnvironment.Load()
}

func dgGetenv(entries []string, key string) (value string, found bool) {
	for _, entry := range entries {
		if n := len(key); 0 < n && n < len(entry) && entry[n] == '=' {
			if name, value, _ := stringslite.Cut(entry, "="); name == key {
				return value, true
			}
		}
	}
	return "", false
}

// dgEnviron keeps only the first entry of a name, as Go does.
func dgEnviron(entries []string) []string {
	kept, seen := make([]string, 0, len(entries)), map[string]bool{}
	for _, entry := range entries {
		name, _, hasValue := stringslite.Cut(entry, "=")
		if entry != "" && !(hasValue && seen[name]) {
			kept, seen[name] = append(kept, entry), seen[name] || hasValue
		}
	}
	return kept
}
