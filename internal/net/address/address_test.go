package address

import (
	"strings"
	"testing"
)

func TestServers(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"nats://h1:4222", "nats://h1:4222"},
		{"h1", "nats://h1:4222"},
		{"h1:4333", "nats://h1:4333"},
		{" nats://h1:1 ,nats://h2:2,\n nats://h3:3 ", "nats://h1:1 nats://h2:2 nats://h3:3"},
		{"nats://h1:1 nats://h2:2,", "nats://h1:1 nats://h2:2"},
		{"NATS://[::1]/", "nats://[::1]:4222/"},
		{"nats://[fe80::1%eth0]:4222", "nats://[fe80::1%25eth0]:4222"},
		{"nats://[fe80::1%25eth0]:4222", "nats://[fe80::1%25eth0]:4222"},
		{"tls://user:p%40ss@h:1", "tls://user:p%40ss@h:1"},
		{"nats://token@h:1", "nats://token@h:1"},
		{"wss://h/nats", "wss://h:443/nats"},
	} {
		all, err := Servers(c.in)
		var got []string
		for _, u := range all {
			got = append(got, u.String())
		}
		if s := strings.Join(got, " "); err != nil || s != c.want {
			t.Errorf("Servers(%q) = %s, %v; want %s", c.in, s, err, c.want)
		}
	}
}

func TestServers_Bad(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"nats://::1:4222", "brackets"},
		{"::1", "brackets"},
		{"nats://h:99999", `"99999" is not a port`},
		{"nats://h:0", "not a port"},
		{"nats://h:nats", "not a port"},
		{"nats://:4222", "host is missing"},
		{"http://h:80", "want nats://host:port"},
		{"nats://h:1,ws://h:2", "one kind"},
		{"nats://h:1/path", `"/path"`},
		{"nats://[::1", "not closed"},
		{"nats://[h]:1", "not an IPv6 address"},
		{" , ", "no address"},
		{"", "no address"},
		{"nats://u:hush/hush@h:1", "%2F"},
		{"nats://u:hush,hush@h:1", "%2C"},
		{"nats://u:hush hush@h:1", "%20"},
		{"nats://u:hush%zz@h:1", "cannot be read"},
		{"nats://u:hush@h:99999", "not a port"},
		{"u:hush@h:99999,nats://x:hush@h", "not a port"},
	} {
		_, err := Servers(c.in)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("Servers(%q): %v; want an error with %q, and no password", c.in, err, c.want)
		}
	}
}

func TestListen(t *testing.T) {
	for in, want := range map[string]string{
		"127.0.0.1:4222": "", ":0": "", "[::1]:4222": "", " h:1 ": "",
		"::1:4222": "brackets", "127.0.0.1": "want host:port", ":99999": "up to 65535", "h:nats": "want host:port", ":-1": "up to 65535",
	} {
		_, _, err := Listen(in)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("Listen(%q): %v; want %q", in, err, want)
		}
	}
}

func TestListen_ShowsNoPassword(t *testing.T) {
	for _, in := range []string{"nats://u:hush@h:1", "u:hush@h", "u:hush@h:99999"} {
		if _, _, err := Listen(in); err == nil || strings.Contains(err.Error(), "hush") {
			t.Errorf("Listen(%q): %v", in, err)
		}
	}
}

func TestRedact(t *testing.T) {
	for in, want := range map[string]string{
		"nats://h:1":                               "nats://h:1",
		"nats://u:hush@h:1":                        "nats://xxxxx@h:1",
		"nats://hush@h:1,nats://u:hu@sh@h2:2":      "nats://xxxxx@h:1,nats://xxxxx@h2:2",
		"u:hush@h:1":                               "xxxxx@h:1",
		"nats://u:hu/s,h@h:1 and nats://u:hush@h2": "nats://xxxxx@h:1 and nats://xxxxx@h2",
	} {
		if got := Redact(in); got != want {
			t.Errorf("Redact(%q) = %q, want %q", in, got, want)
		}
	}
}

func TestToken(t *testing.T) {
	for _, c := range []struct{ in, want, fault string }{
		{"secret\r\n", "secret", ""},
		{" two words ", "two words", ""},
		{"\n", "", ""},
		{"$2a$11$abcdefghijklmnopqrstuv", "$2a$11$abcdefghijklmnopqrstuv", ""},
		{"hush\x07hush", "", "after 4 bytes"},
		{"hush\nhush", "", "more than one line"},
		{"\xff\xfe", "", "UTF-8"},
		{strings.Repeat("x", MaxToken+1), "", "4097 bytes"},
	} {
		got, err := Token(c.in)
		if got != c.want || (err == nil) != (c.fault == "") || err != nil && (!strings.Contains(err.Error(), c.fault) || strings.Contains(err.Error(), "hush")) {
			t.Errorf("Token(%.20q) = %.20q, %v; want %q, %q", c.in, got, err, c.want, c.fault)
		}
	}
}
