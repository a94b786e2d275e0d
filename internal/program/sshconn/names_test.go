package sshconn

import (
	"strings"
	"testing"
)

func TestParseHosts(t *testing.T) {
	for list, want := range map[string]string{
		"a,b,c":                             "-- a|-- b|-- c",
		" a, b ,,a,":                        "-- a|-- b|-- a",
		"\ufeff# the lab\r\na # old\r\nb\t": "-- a|-- b",
		"anna@a:2222 ssh://b:23":            "-p 2222 -- anna@a|-- ssh://b:23",
		"::1 [::1] anna@[::1]:22":           "-- ::1|-- ::1|-p 22 -- anna@::1",
		"":                                  "error: it names 0 hosts",
		strings.Repeat("a,", 1025):          "error: it names more than 1024 hosts",
		"-oProxyCommand=x":                  `error: "-oProxyCommand=x" is not a host name`,
		"a;b":                               `error: "a;b" is not a host name`,

		// Files.
		"# the lab\ra # old\rb\r":      "-- a|-- b",
		"\xff\xfea\r\nb\u00a0c":        "-- a|-- b|-- c",
		"a slots=4\nb max_slots = 8\n": "-- a|-- b",
		"[web]\na\nb\n":                "-- a|-- b",
		"[::1]\n[10.0.0.1]\n[a]:22":    "-- ::1|-- 10.0.0.1|-p 22 -- a",
		"role=ops@a ssh://[::1]:23":    "-- role=ops@a|-- ssh://[::1]:23",
		"1,2":                          "-- 1|-- 2",
		"[web]":                        `error: "[web]" is the heading`,
		"[web] a b":                    `error: "[web]" is the heading`,
		"[web]\na\n[db]\nb":            `error: "[db]" is the heading`,
		"[all:children]\nweb":          `error: "[all:children]" is the heading`,
		"a ansible_password=x@y":       "error: ansible_password= is a setting",
		"a port=2222":                  "error: port= is a setting",
		"a 4\nb 4":                     "error: 4 is a number",

		// Ranges.
		"n[1-3]":                   "-- n1|-- n2|-- n3",
		"n[08-10, 7],m":            "-- n08|-- n09|-- n10|-- n7|-- m",
		"anna@n[9:10].lab:22":      "-p 22 -- anna@n9.lab|-p 22 -- anna@n10.lab",
		"r[a-b]n[1-2] 10.0.0.[4]":  "-- ran1|-- ran2|-- rbn1|-- rbn2|-- 10.0.0.4",
		"n[3-1]":                   `error: "n[3-1]": "3-1" is not an ascending range`,
		"n[]":                      `error: "n[]": "" is not an ascending range`,
		"n[1-3":                    `error: "n[1-3" is not a host name`,
		"n[1-999999999]":           `error: "n[1-999999999]": it names more than 1024 hosts`,
		"a[1-999]b[1-999]c[1-999]": "error: it names more than 1024 hosts",
	} {
		hosts, err := ParseHosts(list)
		var destinations []string
		for _, host := range hosts {
			destinations = append(destinations, strings.Join(destination(host), " "))
		}

		got := strings.Join(destinations, "|")
		if err != nil {
			got = "error: " + err.Error()
		}
		if got != want && (err == nil || !strings.HasPrefix(got, want)) {
			t.Errorf("%.40q: got %q, want %q", list, got, want)
		}
	}
}
