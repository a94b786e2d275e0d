package commands

import (
	"fmt"
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	for _, test := range []struct{ listed, path, script, want string }{
		{"cwebp", "/usr/bin/cwebp", "", `cwebp [cwebp] [] ["a.png"]`},
		{"/usr/bin/cwebp", "/usr/bin/cwebp", "", `cwebp [/usr/bin/cwebp] [] ["a.png"]`},
		{"./tool", "tool", "", `tool [./tool] [] ["a.png"]`},
		{"webp /bin/cwebp", "/usr/bin/cwebp", "", `cwebp [] [] ["a.png"]`},

		// A plain script needs all its programs listed.
		{"cwebp", "/bin/bash", `cwebp 'my $1.png' -o "b c".webp 2>&1`, `cwebp [cwebp] [cwebp] ["my $1.png" "-o" "b c.webp" "1"]`},
		{"xz gzip", "/bin/sh", "A=/b xz <a|gzip>>/c && echo a\\ b # rm", `xz, gzip [xz gzip] [xz gzip] ["/b" "a" "/c" "a b"]`},
		{"xz", "/bin/sh", "2>log exec xz a; xz b\nrm a", `xz, rm [] [xz rm] ["log" "a" "b" "a"]`},
		{"xz", "/bin/sh", "echo a", `sh [] [] ["a"]`},

		// Any other needs its shell listed.
		{"xz", "/bin/sh", `xz "$a"`, `sh [] [xz] ["$a"]`},
		{"xz", "/bin/sh", "xz `xz`", `sh [] [xz] []`},
		{"xz", "/bin/sh", "cd a; xz b", `sh [] [xz] ["a" "b"]`},
		{"xz", "/bin/sh", "PATH=. xz", `sh [] [xz] ["."]`},
		{"xz", "/bin/sh", "xz {/etc,a}/b", `sh [] [xz] ["{/etc,a}/b"]`},
		{"xz", "/bin/sh", "xz <<xz", `sh [] [xz] ["xz"]`},
		{"xz", "/bin/sh", "xz 'a", `sh [] [xz] ["a"]`},
		{"sh", "/bin/sh", "for a in /b; do xz $a; done", `sh [sh] [xz] ["a" "in" "/b" "$a"]`},
		{"sh xz", "/bin/sh", "xz a | wc", `xz, wc [sh xz] [xz wc] ["a"]`},
	} {
		args := []string{"name", "a.png"}
		if test.script != "" {
			args = []string{"name", "-ec", test.script}
		}
		line := Read(test.path, args, strings.Fields(test.listed))
		if got := fmt.Sprintf("%s %v %v %q", line.Name, line.Entries, line.Programs[1:], line.Words); got != test.want {
			t.Errorf("%s %q with %s: got %s, want %s", test.path, test.script, test.listed, got, test.want)
		}
	}

	if line := Read("/bin/bash", []string{"bash", "-lc", "xz"}, []string{"xz"}); line.Entries != nil {
		t.Error("a login shell counts as its script")
	}
}

func TestPaths(t *testing.T) {
	for word, want := range map[string]string{
		"": "", "-q": "", "a/b": "a/b", "my file": "my file", "-I/usr/include": "/usr/include", "-o../a": "../a", "--out=/tmp/a": "/tmp/a",
		"a,/b": "a,/b|a|/b", "@list": "@list|list", "file:/a": "file:/a|/a", "open('/a')": "open('/a')|/a')",
		"-Ifoo": "foo|oo|o", "-vo/tmp/x": "o/tmp/x|/tmp/x", "-W,-L/a": "-L/a|/a", "-g -I../a": "../a", "a-b/c": "a-b/c", "--all": "",
	} {
		if got := strings.Join(Paths(word), "|"); got != want {
			t.Errorf("%q: got %q, want %q", word, got, want)
		}
	}
}

func TestMachines_ShareByProcessors(t *testing.T) {
	var m Machines
	m.AddProcessors(2, 4)
	m.AddProcessors(Home, 1)
	m.AddProcessors(Home, 1)
	m.AddProcessors(3, 1)
	m.AddProcessors(4, 8) // it is gone
	start := func(kind string, n int) (chosen string) {
		for range n {
			process := m.Choose(kind, []uint32{2, 3})
			m.Count(process, 1)
			chosen += fmt.Sprint(process)
		}
		return chosen
	}

	if got := start("xz", 7); got != "1232122" {
		t.Errorf("seven commands run in %s", got)
	}
	m.Count(2, -4)
	m.Refuse(2, "xz")
	if got := start("xz", 2) + start("gzip", 1); got != "132" {
		t.Errorf("after a refusal, commands run in %s", got)
	}
	m.Retire(2)
	if got := start("gzip", 1); got != "1" || !m.HasRetired(2) || m.HasRetired(3) {
		t.Errorf("after a member has retired, a command runs in %s", got)
	}
}

func TestAddedVariables(t *testing.T) {
	got := AddedVariables([]string{"HOME=/a", "OUT=/b", "PATH=/c", "PWD=/d"}, []string{"HOME=/a", "OUT=/a"})
	if fmt.Sprint(got) != "[OUT=/b]" {
		t.Errorf("got %q", got)
	}
}

func TestTranscript(t *testing.T) {
	for attempt, want := range map[string]string{"a|bcde|f": "ef", "abcd": "", "ab|c": "behind", "abx|de": "differs"} {
		var transcript Transcript
		transcript.Pass([]byte("ab"))
		transcript.Pass([]byte("cd"))
		transcript.Restart()

		got := ""
		for piece := range strings.SplitSeq(attempt, "|") {
			fresh, isSame := transcript.Skip([]byte(piece))
			if got += string(fresh); !isSame {
				got = "differs"
			}
		}
		if transcript.IsBehind() {
			got = "behind"
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", attempt, got, want)
		}
	}
}
