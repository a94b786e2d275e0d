package sshhosts

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"
)

// The limits keep a slip of the finger from filling this machine with connections.
const (
	maxHosts = 1024
	maxName  = 255 // bytes
)

// ParseHosts splits a list at commas and white space, so that it may be the content of a file. A #
// begins a comment. An entry is what ssh takes, or HOST:PORT.
func ParseHosts(list string) (hosts []string, err error) {
	for line := range strings.Lines(strings.TrimPrefix(list, "\ufeff")) {
		line, _, _ = strings.Cut(line, "#")
		hosts = append(hosts, strings.FieldsFunc(line, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })...)
	}
	if len(hosts) == 0 || len(hosts) > maxHosts {
		return nil, fmt.Errorf("it names %d hosts: want 1 to %d", len(hosts), maxHosts)
	}

	var faults []error
	for _, host := range hosts {
		// A ProxyCommand of the user's configuration may pass the name to a shell.
		foreign := strings.ContainsFunc(host, func(r rune) bool {
			return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-@:/[]%+=", r)
		})
		if foreign || host[0] == '-' || len(host) > maxName {
			faults = append(faults, fmt.Errorf("%.300q is no name of a host: want [USER@]HOST[:PORT]", host))
		}
	}
	return hosts, errors.Join(faults...)
}

// destination returns the arguments that name a host to ssh.
func destination(name string) []string {
	if strings.HasPrefix(name, "ssh://") {
		return []string{"--", name}
	}

	afterUser := strings.LastIndexByte(name, '@') + 1
	user, host := name[:afterUser], name[afterUser:]
	if bare, port, err := net.SplitHostPort(host); err == nil {
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			return []string{"-p", port, "--", user + bare}
		}
	}
	return []string{"--", user + strings.Trim(host, "[]")}
}
