package settings

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"
)

// What the program says counts first, then the environment, then the file; hub and
// serve are taken from one of them together.
func TestFill_WhatCountsFirst(t *testing.T) {
	file := write(t, "hub: nats://file:4222\ncluster: file\ndir: /file\nttl: 5s\nlabels: {zone: a}\n")
	t.Setenv("DISTGEAR_SERVE", "127.0.0.1:0")
	t.Setenv("DISTGEAR_CLUSTER", "environment")
	t.Setenv("DISTGEAR_DIR", "/environment")
	s := Settings{Dir: "/program"}
	if err := s.Fill(file); err != nil {
		t.Fatal(err)
	}
	if s.Dir != "/program" || s.Cluster != "environment" || s.Serve != "127.0.0.1:0" || s.Hub != "" || s.TTL != 5*time.Second || s.Labels["zone"] != "a" {
		t.Fatalf("filled %+v", s)
	}
}

func TestFill_Placement(t *testing.T) {
	t.Setenv("DISTGEAR_HOME", "/opt/distgear")
	for _, text := range []string{
		"home: main.(*Pool).run, main.go:31\nspread: all\n",
		"Home: main.(*Pool).run main.go:31\nspread: all\n",
		"home: [main.(*Pool).run, main.go:31]\nspread: [all]\n",
		"home:\n  - main.(*Pool).run\n  - main.go:31\nspread:\n- all\n",
	} {
		s := Settings{Spread: []string{"main.worker"}}
		err := s.Fill(write(t, text))
		if err != nil || !slices.Equal(s.Home, []string{"main.(*Pool).run", "main.go:31"}) || s.Spread[0] != "main.worker" || s.Warnings != nil {
			t.Errorf("%q: filled %+v, %v", text, s, err)
		}
	}
}

func TestFill_Local(t *testing.T) {
	t.Setenv("HOME", "/home/u")
	t.Setenv("USERPROFILE", "/home/u")
	file := write(t, "local: [/mnt/my data, ~/.cache]\n")
	expect := func(s Settings, warnings int, local ...string) {
		t.Helper()
		if err := s.Fill(file); err != nil || !slices.Equal(s.Local, local) || len(s.Warnings) != warnings {
			t.Errorf("filled %+v, %v; want %q and %d warnings", s, err, local, warnings)
		}
	}
	expect(Settings{}, 0, "/mnt/my data", "/home/u/.cache")

	t.Setenv("DISTGEAR_LOCAL", " /tmp:scratch, all,")
	expect(Settings{}, 0, "/tmp", "scratch", "/")
	expect(Settings{Local: []string{}}, 0)

	t.Setenv("DISTGEAR_LOCAL", "/a /b,/data/*")
	expect(Settings{}, 2, "/a /b", "/data/*")
}

func TestFill_Paging(t *testing.T) {
	file := write(t, "paged: [main.a, main.B]\nmemory: 1 GB\n")
	expect := func(s Settings, memory string, paged ...string) {
		t.Helper()
		if err := s.Fill(file); err != nil || s.Memory != memory || !slices.Equal(s.Paged, paged) || s.Warnings != nil {
			t.Errorf("filled %+v, %v; want %s, %v", s, err, memory, paged)
		}
	}
	expect(Settings{}, "1 GB", "main.a", "main.B")

	t.Setenv("DISTGEAR_PAGED", "main.c, main.d")
	t.Setenv("DISTGEAR_MEMORY", "2G")
	expect(Settings{}, "2G", "main.c", "main.d")
	expect(Settings{Memory: "off", Paged: []string{}}, "off")
}

func TestFill_Bad(t *testing.T) {
	for _, c := range []struct{ env, value, file, want string }{
		{"DISTGEAR_MEMORY_BUDGET", "much", "", `DISTGEAR_MEMORY_BUDGET: "much" is not a size`},
		{"DISTGEAR_MEMORY_BUDGET", "much", "", `DISTGEAR_MEMORY_BUDGET: "much" is not a size`},
		{"DISTGEAR_RETAIN_BYTES", "much", "", `DISTGEAR_RETAIN_BYTES: "much" is not a size`},
		{"DISTGEAR_TTL", "soon", "", `DISTGEAR_TTL: "soon" is not a duration`},
		{"DISTGEAR_LABELS", "a", "", `DISTGEAR_LABELS: label "a": want key=value`},
		{"DISTGEAR_LABELS", "a=1, a=2", "", "twice"},
		{"", "", "hub: x\nhubb: y\n", "line 2: unknown key hubb"},
		{"", "", "spreads: all\n", "did you mean spread?"},
		{"", "", "home:\n- main.go: 31\n", "line 1: home: want a list of values"},
		{"", "", "hbu: x\n", "did you mean hub?"},
		{"", "", "hub: x\nttl: 1s\nHub: y\n", "line 3: hub is already set in line 1"},
		{"", "", "hub: [1,2\n", "distgear.yaml"},
		{"", "", "ttl: soon\n", "line 1: ttl: "},
		{"", "", "hub:nats://a:4222\n", "line 1: \"hub:nats://a:4222\": want a setting, a colon and a space"},
		{"", "", "cluster: a\nhub=nats://a:4222\n", "line 2: \"hub=nats://a:4222\": want a setting"},
		{"", "", "labels:\n\tzone: a\n", `line 2: there is a tab before "zone: a": replace it with spaces`},
		{"", "", "# ok\nname: b\xfcro\n", "line 2: "},
		{"", "", "name: b\xfcro\n", "is not in UTF-8: save the file in that encoding"},
		{"", "", "hub: {a: b}\n", "line 1: hub: want one value"},
		{"", "", "- hub\n", "line 1: want settings"},
		{"", "", "token: @x\n", "quotes"},
		{"", "", "x: 1\ny: 2\n", "line 2: unknown key y"}, // all at once
	} {
		t.Run(c.want, func(t *testing.T) {
			if c.env != "" {
				t.Setenv(c.env, c.value)
			}
			var s Settings
			if err := s.Fill(write(t, c.file)); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want one with %q", err, c.want)
			}
		})
	}
	if err := new(Settings).Fill(filepath.Join(t.TempDir(), "distgear.yaml")); err != nil {
		t.Errorf("a file that is not there: %v", err)
	}
}

// A file is read as people save it.
func TestFill_FilesAsPeopleSaveThem(t *testing.T) {
	const plain = "hub: nats://a:4222\nttl: 5s\nlabels:\n  zone: a\n"
	wide := func(order binary.AppendByteOrder, mark bool) string {
		var b []byte
		if mark {
			b = order.AppendUint16(b, 0xfeff)
		}
		for _, u := range utf16.Encode([]rune(plain)) {
			b = order.AppendUint16(b, u)
		}
		return string(b)
	}
	for name, text := range map[string]string{
		"plain":                 plain,
		"byte-order mark":       "\ufeff" + plain,
		"UTF-16":                wide(binary.LittleEndian, true),
		"UTF-16, big":           wide(binary.BigEndian, true),
		"UTF-16 without a mark": wide(binary.LittleEndian, false),
		"CRLF":                  strings.ReplaceAll(plain, "\n", "\r\n"),
		"other case":            "Hub: nats://a:4222\nTTL: 5s\nLabels: {zone: a}\n",
		"tabs that do no harm":  "hub:\tnats://a:4222\t\n\t\n\t# more\nttl: 5s\nlabels: {zone: a}\n",
		"a code page, in notes": "# b\xfcro\nhub: nats://a:4222 # gr\xfcn\nttl: 5s\nlabels: {zone: a}\n",
		"a number":              "hub: nats://a:4222\nttl: 5\nlabels: zone=a\n",
		"a blank, a list":       "---\nhub: [nats://a:4222]\nttl: 5 s\nlabels: [zone=a]\n",
		"words":                 "hub: ' nats://a:4222 '\nttl: 5 seconds\nlabels: {zone: a}\nname: ~\n",
	} {
		var s Settings
		if err := s.Fill(write(t, text)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if s.Hub != "nats://a:4222" || s.TTL != 5*time.Second || len(s.Labels) != 1 || s.Labels["zone"] != "a" || s.Name != "" || s.Warnings != nil {
			t.Errorf("%s: %+v", name, s)
		}
	}

	for _, text := range []string{"", "\n", "# hub: nats://a:4222\n", "---\n", "\ufeff", "\t\r\n"} {
		var s Settings
		if err := s.Fill(write(t, text)); err != nil || s.Hub != "" {
			t.Errorf("%q, which says nothing: %+v, %v", text, s, err)
		}
	}

	var s Settings
	if err := s.Fill(write(t, "name: 007\nlabels: {ssd: yes, rack: 7}\ndir: C:\\data\n")); err != nil || s.Name != "007" || s.Labels["ssd"] != "yes" || s.Labels["rack"] != "7" || s.Dir != `C:\data` {
		t.Errorf("values are not as they are written: %+v, %v", s, err)
	}
}

// Harmless mistakes are only warned of.
func TestFill_Warnings(t *testing.T) {
	const hub, own = "nats://a:4222", "127.0.0.1:5222"
	for _, c := range []struct {
		s          Settings
		env, value string
		file, want string
		ymlToo     bool
	}{
		{s: Settings{Hub: "localhost", Serve: ":4222"}},
		{s: Settings{Hub: "nats://192.0.2.1:4222,nats://127.0.0.1:4222", Serve: ":4222"}},
		{s: Settings{Hub: hub, Serve: ":4222", Route: ":6222", Peers: "a:6222,b:6222,c:6222"}}, // all three hubs have the same settings
		{s: Settings{Hub: "a,b", Serve: hub}},
		{s: Settings{Serve: own}, env: "DISTGEAR_HUB", value: hub, want: "DISTGEAR_HUB and DISTGEAR_SERVE are not used"},
		{s: Settings{Serve: ":4222"}, env: "DISTGEAR_HUB", value: hub},
		{env: "DISTGEAR_SERVE", value: own, file: "hub: " + hub + "\n"}, // the environment wins, as it is meant to
		{s: Settings{Dir: "/data", Hub: "nats://h:4222"}},               // Join looks into the directory
		{s: Settings{Dir: "/data"}},
		{s: Settings{Dir: "memory"}},
		{s: Settings{Dir: "./:memory"}},
		{s: Settings{Serve: own}, env: "DISTGEAR_CREDENTIALS", value: "user.creds", want: "Credentials have no effect"},
		{s: Settings{Dir: "/data", Serve: hub}, want: "Dir holds only what does not fit into memory: the ledger is kept by the NATS at " + hub},
		{s: Settings{Serve: own}, env: "DISTGEAR_MEMORY_BUDGET", value: "1G", want: "MemoryBudget has no effect"},
		{s: Settings{Hub: hub, Route: "127.0.0.1:6222"}, want: "Route has no effect: Hub is set"},
		{s: Settings{Hub: hub}, env: "DISTGEAR_HUBS", value: hub, want: "the variable DISTGEAR_HUBS is not read: did you mean DISTGEAR_HUB?"},
		{s: Settings{Hub: hub}, env: "DISTGEAR_RIGHT", value: "rights.yaml", want: "did you mean DISTGEAR_RIGHTS?"},
		{env: "DISTGEAR_TOKN", value: "secret", want: "did you mean DISTGEAR_TOKEN?"},
		{env: "DISTGEAR_ENCRYPTION_KEY", want: "did you mean DISTGEAR_ENCRYPTION_KEYS?"}, // it is empty
		{env: "DISTGEAR_BUILD_DIR", value: "/tmp"},
		{env: "DISTGEAR_HUB_PORT", value: "tcp://10.0.0.1:4222"},
		{env: "DISTGEAR_PAGE", value: "main.m", want: "did you mean DISTGEAR_PAGED?"},
		{env: "DISTGEAR_MEMROY", value: "1G", want: "did you mean DISTGEAR_MEMORY?"},
		{env: "DISTGEAR_PAGE_DIR", value: "/data"},
		{env: "DISTGEAR_SERVICE_HOST", value: "10.0.0.1"}, // of Kubernetes, for a service called distgear
		{ymlToo: true, want: "distgear.yml is not read"},
	} {
		t.Run(c.want, func(t *testing.T) {
			if c.env != "" {
				t.Setenv(c.env, c.value)
			}
			file := write(t, c.file)
			if c.ymlToo {
				if err := os.Rename(file, strings.TrimSuffix(file, "yaml")+"yml"); err != nil {
					t.Fatal(err)
				}
			}
			if err := errors.Join(c.s.Fill(file), c.s.CheckPlacement()); err != nil {
				t.Fatal(err)
			}
			all := strings.Join(c.s.Warnings, "\n")
			if c.want == "" && all != "" || !strings.Contains(all, c.want) || len(c.s.Warnings) > 1 {
				t.Errorf("warnings %q, want one with %q", c.s.Warnings, c.want)
			}
		})
	}
}

func TestFill_RefusesWhatCouldLoseOrExposeData(t *testing.T) {
	const hub, own = "nats://a:4222", "127.0.0.1:5222"
	for _, c := range []struct {
		s              Settings
		env, yml, want string
	}{
		{env: "DISTGEAR_ENCRYPTION_KEY", want: "did you mean DISTGEAR_ENCRYPTION_KEYS?"},
		{env: "DISTGEAR_ENCRYPT_KEY_FILE", want: "did you mean DISTGEAR_ENCRYPTION_KEYS?"},
		{env: "DISTGER_ENCRYPTION_KEYS", want: "did you mean DISTGEAR_ENCRYPTION_KEYS?"},
		{env: "DISTGEAR_HUBS", want: "did you mean DISTGEAR_HUB?"},
		{env: "distgear_hub", want: "did you mean DISTGEAR_HUB?"},
		{env: "DISTGEAR_HUB_URL", want: "did you mean DISTGEAR_HUB?"},
		{env: "DISTGEAR_SERVER", want: "did you mean DISTGEAR_SERVE?"},
		{env: "DISTGEAR_DATA_DIR", want: "did you mean DISTGEAR_DIR?"},
		{env: "DISTGEAR_DATA", want: "did you mean DISTGEAR_DIR?"},
		{env: "DISTGEAR_STORE", want: "did you mean DISTGEAR_DIR?"},
		{env: "DISTGEAR_URL", want: "did you mean DISTGEAR_HUB?"},
		{env: "DISTGEAR_ADDR", want: "did you mean DISTGEAR_HUB?"},
		{s: Settings{Dir: ":memory"}, want: "write :memory: to"},
		{s: Settings{Dir: "memory:"}, want: "write :memory: to"},
		{s: Settings{Dir: ":MEM:"}, want: "write :memory: to"},
		{env: "DIST_GEAR_DIR", want: "did you mean DISTGEAR_DIR?"},
		{s: Settings{Hub: hub}, env: "DISTGEAR_CLUSTR", want: "did you mean DISTGEAR_CLUSTER?"},
		{s: Settings{Hub: hub}, env: "DISTGEAR_TSL", want: "did you mean DISTGEAR_TLS?"},
		{s: Settings{Serve: own}, env: "DISTGEAR_TOKEN_FILE", want: "did you mean DISTGEAR_TOKEN?"},
		{s: Settings{Serve: own}, env: "DISTGEAR_RIGHT", want: "did you mean DISTGEAR_RIGHTS?"},
		{yml: "encryption_keys: keys", want: "distgear.yml is not read"},
		{yml: "hub: " + hub, want: "distgear.yml is not read"},
		{s: Settings{Hub: "nats://u:hush@a:4222", Serve: own}, want: "not join the one at nats://xxxxx@a:4222"},
		{s: Settings{Hub: "nats://192.0.2.1:4222", Serve: ":4222"}, want: "not join the one at nats://192.0.2.1:4222"},
		{s: Settings{Hub: "nats://b:4222", Serve: hub}, want: "not join the one at nats://b:4222"},
		{s: Settings{Serve: ":4222", Credentials: "ca.crt"}, want: "set DISTGEAR_TLS"},
		{s: Settings{Hub: hub}, env: "DISTGEAR_CREDENTIAL", want: "did you mean DISTGEAR_CREDENTIALS?"},
		{s: Settings{Serve: own, Route: "127.0.0.1:6222"}, want: "a Route and no Peers"},
		{s: Settings{Peers: "a:1,b:1,c:1"}, want: "would run alone"},
		{s: Settings{Dir: "data"}, env: "DISTGEAR_DIR", want: "DISTGEAR_DIR=x would be ignored"},
		{s: Settings{Dir: InMemory, Serve: own}, env: "DISTGEAR_DIR", want: "DISTGEAR_DIR=x would be ignored"},
	} {
		t.Run(c.env+c.want, func(t *testing.T) {
			if c.env != "" {
				t.Setenv(c.env, "x")
			}
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "distgear.yml"), []byte(c.yml), 0o600); err != nil {
				t.Fatal(err)
			}

			err := errors.Join(c.s.Fill(filepath.Join(dir, "distgear.yaml")), c.s.CheckPlacement(), c.s.CheckOverriddenDir())
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an error with %q", err, c.want)
			}
		})
	}
}

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "distgear.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
