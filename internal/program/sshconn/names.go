package sshconn

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// The limits keep a slip of the finger from filling this machine with connections.
const (
	MaxHosts = 1024
	maxName  = 255 // bytes
)

var (
	// entryPattern matches up to a comma or white space. A range keeps those between its brackets.
	entryPattern = regexp.MustCompile(`(\[[\d\s,:-]*\]|[^,\s\pZ\v\x{85}])+`)

	equalSign      = regexp.MustCompile(`[ \t]*=[ \t]*`)
	headingPattern = regexp.MustCompile(`^\[([^\[\]]+)\]$`)
	numberPattern  = regexp.MustCompile(`^\d+$`)

	// settingPattern matches what host files of MPI and Ansible say about a host. A user's name may have = too.
	settingPattern = regexp.MustCompile(`^(ansible_\w+)=|^(\w[\w-]*)=[^@]*$`)
	slotsPattern   = regexp.MustCompile(`(?i)^((max[_-])?slots|cpus?|count)=\d+$`)

	// bracketsPattern matches a name whose only brackets enclose its host, as for IPv6.
	bracketsPattern = regexp.MustCompile(`^([^\[\]]*[@/])?\[[^\[\]]+\](:\d+)?$`)
)

// ParseHosts splits a list at commas and white space, so that it may be the content of a file. A #
// begins a comment. An entry is what ssh takes, or HOST:PORT, and may have ranges, as in node[1-3].
// MPI's slots are ignored, and so is the heading of an Ansible inventory that has only one.
func ParseHosts(list string) (hosts []string, err error) {
	// A shell drops the zeros of a file in UTF-16, which leaves its byte-order mark before plain text.
	for _, mark := range []string{"\ufeff", "\xff\xfe", "\xfe\xff"} {
		list = strings.TrimPrefix(list, mark)
	}

	var faults []error
	var headings []string
	for line := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); isHeading(line) {
			headings = append(headings, line)
			continue
		}

		more, err := parseLine(line)
		if hosts, faults = append(hosts, more...), append(faults, err); len(hosts) > MaxHosts {
			return nil, errTooManyHosts
		}
	}

	// To guess which groups are meant might start the program on a database server.
	if len(headings) > 1 || len(headings) == 1 && (len(hosts) == 0 || strings.Contains(headings[0], ":")) {
		return nil, fmt.Errorf("%.100q is the heading of a group, as in an Ansible inventory: give only the hosts that are to take part", headings[len(headings)-1])
	}
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("it names 0 hosts: want 1 to %d", MaxHosts)
	}
	return hosts, nil
}

var errTooManyHosts = fmt.Errorf("it names more than %d hosts", MaxHosts)

// isHeading reports whether a line is a name in brackets, and no address.
func isHeading(line string) bool {
	match := headingPattern.FindStringSubmatch(line)
	if match == nil {
		return false
	}
	_, err := netip.ParseAddr(match[1])
	return err != nil
}

// parseLine returns the hosts of a line without comment. It stops at the first fault.
func parseLine(line string) (hosts []string, err error) {
	for _, entry := range entryPattern.FindAllString(equalSign.ReplaceAllString(line, "="), -1) {
		switch setting := settingPattern.FindStringSubmatch(entry); {
		case slotsPattern.MatchString(entry): // a member uses all processors of its host
			continue
		case setting != nil: // its value may be a password
			return nil, fmt.Errorf("%.100s= is a setting, not a host: write [USER@]HOST[:PORT], and put the rest into your ssh configuration", setting[1]+setting[2])
		case isHeading(entry):
			return nil, fmt.Errorf("%.100q is the heading of a group, not a host: give only the hosts that are to take part", entry)
		case numberPattern.MatchString(entry) && len(hosts) > 0 && !slices.ContainsFunc(hosts, numberPattern.MatchString):
			return nil, fmt.Errorf("%.100s is a number, not a host: write a port as HOST:PORT, a range as node[1-3], and no number of processors", entry)
		}

		names, err := expandRanges(entry)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			if !isName(name) {
				return nil, fmt.Errorf("%.300q is not a host name: want [USER@]HOST[:PORT], or a range such as node[1-3]", entry)
			}
		}
		if hosts = append(hosts, names...); len(hosts) > MaxHosts {
			return nil, errTooManyHosts
		}
	}
	return hosts, nil
}

func isName(name string) bool {
	// A ProxyCommand of the user's configuration may pass the name to a shell.
	foreign := strings.ContainsFunc(name, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-@:/[]%+=", r)
	})
	strayBrackets := strings.ContainsAny(name, "[]") && !bracketsPattern.MatchString(name)
	return !foreign && !strayBrackets && name[0] != '-' && len(name) <= maxName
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
