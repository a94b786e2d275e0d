package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMachines(t *testing.T) {
	t.Setenv("HOME", "/home/anna")
	for _, test := range []struct{ file, variable, want string }{
		{"common: /data, ~/my pictures\ncommands: cwebp ffmpeg\nc_anywhere: main", "", `["/data" "/home/anna/my pictures"] ["cwebp" "ffmpeg"] ["main"] []`},
		{"Commands:\r\n  - ~/bin/tool\r\n  - 'xz'\r\nc_anywhere: [., ./codec/, example.com/webp@v1.2.0]", "", `[] ["/home/anna/bin/tool" "xz"] ["main" "codec" "example.com/webp"] []`},
		{"commands: xz\ncommon: /a", `COMMANDS="gzip"; zstd`, `["/a"] ["gzip" "zstd"] [] []`},
		{"c_anywhere: main", "C_ANYWHERE= ", `[] [] [] []`},

		{"commands: cwebp -q 80", "", `line 1: commands: "-q" names no program`},
		{"commands: true", "", `"true" names no program`},
		{"commands: {cwebp: yes}", "", "want one value"},
		{"common: on", "", `"on" names no directory`},
		{"", "C_ANYWHERE=all", `DISTGEAR_C_ANYWHERE: "all" names no package`},
		{"c_anywhere: C.encode", "", `"C.encode" names no package`},
		{"command: xz", "", "did you mean commands?"},
		{"common: /data/*", "", "common lists \"/data/*\", which is treated as the name of one directory"},
		{"common: /data/in\nlocal: /data", "", "is inside the local directory /data"},
	} {
		t.Run(test.file+test.variable, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "distgear.yaml")
			if err := os.WriteFile(file, []byte(test.file), 0o600); err != nil {
				t.Fatal(err)
			}
			if name, value, found := strings.Cut(test.variable, "="); found {
				t.Setenv(envPrefix+name, value)
			}

			var s Settings
			err := s.Fill(file)
			got := fmt.Sprintf("%q %q %q %s", s.Machines.Common, s.Machines.Commands, s.Machines.CAnywhere, s.Warnings)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}
