package settings

// This file finds variables and files that are meant as settings, but are not read because their names are wrong.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/spelling"
)

// isMissed reports whether going without a setting could lose or expose data. That needs the setting to be unset, and
// to have an effect in this process.
func (s *Settings) isMissed(setting *Setting) bool {
	if setting.isSet(s) {
		return false
	}

	isAlone := s.Hub == "" && s.Serve == ""
	switch setting.Name() {
	case "encryption_keys", "state", "durable":
		return true
	case "hub", "serve":
		return isAlone
	case "dir":
		return s.Hub == "" || s.Serve != ""
	case "cluster", "token", "credentials", "tls", "no_direct":
		return !isAlone
	case "rights", "peers":
		return s.Serve != ""
	}
	return false
}

// checkUnread returns an error for each misnamed variable or file that has a missed setting. It warns of the others.
func (s *Settings) checkUnread(file string) error {
	var errs []error
	report := func(isMissed bool, format string, args ...any) {
		if isMissed {
			errs = append(errs, fmt.Errorf(format, args...))
		} else {
			s.warn(format, args...)
		}
	}

	for _, v := range os.Environ() {
		name, value, _ := strings.Cut(v, "=")
		if meant := settingMeantBy(name); meant != nil {
			report(value != "" && s.isMissed(meant), "the variable %s is not read: did you mean %s? Rename it, or unset it", name, meant.Variable)
		}
	}

	other := strings.TrimSuffix(file, filepath.Ext(file)) + ".yml"
	if !exists(file) && exists(other) {
		unread, err := OfFile(other)
		isMissed := func(setting *Setting) bool { return setting.isSet(&unread) && s.isMissed(setting) }

		// The settings of the file may depend on each other, as a token does on a hub. Then the hub is missed.
		report(err != nil || slices.ContainsFunc(All(), isMissed), "%s is not read: rename it to %s", other, file)
	}
	return errors.Join(errs...)
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// settingMeantBy returns the setting that a variable was probably meant for. It returns nil if the variable is read, or
// resembles no setting.
func settingMeantBy(variable string) *Setting {
	name := strings.ToUpper(variable)
	prefix, rest, _ := strings.Cut(strings.Replace(name, "DIST_GEAR_", envPrefix, 1), "_")
	if spelling.Distance(prefix+"_", envPrefix) > 1 {
		return nil
	}

	all := All()
	if slices.ContainsFunc(all, func(s *Setting) bool { return s.Variable == variable }) {
		return nil
	}

	// Other products name such settings by what they hold, as in DATA_DIR, HUB_URL and TOKEN_FILE.
	plain := rest
	for _, suffix := range []string{"_URL", "_URLS", "_ADDR", "_ADDRESS", "_FILE", "_PATH"} {
		plain = strings.TrimSuffix(plain, suffix)
	}
	switch {
	case strings.HasPrefix(plain, "ENCRYPT"), plain == "KEYS":
		plain = "ENCRYPTION_KEYS"
	case slices.Contains([]string{"DATA", "DATA_DIR", "DATADIR", "DIRECTORY", "STORE", "STORE_DIR", "STORAGE", "STORAGE_DIR"}, plain):
		plain = "DIR"
	case slices.Contains([]string{"URL", "URLS", "ADDR", "ADDRESS"}, plain):
		plain = "HUB"
	case plain == "TLS_DIR", plain == "CERTS":
		plain = "TLS"
	}

	for allowed := range 2 { // an exact match goes first: TTL and TLS are close to the same mistakes
		for _, s := range all {
			if own, ok := strings.CutPrefix(s.Variable, envPrefix); ok && spelling.Distance(plain, own) <= allowed {
				return s
			}
		}
	}
	return nil
}
