package sshhosts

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
		strings.Repeat("a,", 1025):          "error: it names 1025 hosts",
		"-oProxyCommand=x":                  `error: "-oProxyCommand=x" is no name`,
		"a;b":                               `error: "a;b" is no name`,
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
