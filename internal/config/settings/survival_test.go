package settings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFill_Survival(t *testing.T) {
	const all = "survive: Always\r\nrepeat: [main.fetch, main.go:31]\r\ngrace: 2 minutes\r\n"
	for _, c := range []struct{ file, env, want string }{
		{"", "", `"" [] 0s`},
		{all, "", `"always" [main.fetch main.go:31] 2m0s`},
		{all, "SURVIVE=OFF REPEAT=a,b GRACE=5", `"off" [a b] 5s`},
		{all, "GRACE=0", " 1ms"},
		{"losses: 10", "", "0s 10"},
		{"losses: 10", "LOSSES=2", "0s 2"},
		{"losses: 0", "", `line 1: losses: want a whole number of 1 or more, not "0"`},
		{"", "LOSSES=many", "DISTGEAR_LOSSES: want a whole number"},
		{"survive: off", "", `"off"`},
		{"survive: false", "", `"off"`},
		{"\nsurvive: true", "", `line 2: survive: want auto, always or off, not "true"`},
		{"survive: [main.worker]", "", "line 1: survive: want one value"},
		{"survives: off", "", "did you mean survive?"},
		{"repeat: true", "", `line 1: repeat: "true" names no goroutines`},
		{"grace: long", "", `line 1: grace: "long" is not a duration`},
		{"", "SURVIVE=never", "DISTGEAR_SURVIVE: want auto"},
		{"", "REPEAT=3", `DISTGEAR_REPEAT: "3" names no goroutines`},
		{"", "GRACE=-1s", "DISTGEAR_GRACE: the time -1s is negative"},
	} {
		t.Run(c.want, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "distgear.yaml")
			if err := os.WriteFile(file, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			for variable := range strings.FieldsSeq(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(envPrefix+name, value)
			}

			var s Settings
			err := s.Fill(file)
			got := fmt.Sprintf("%q %v %v %d", s.Survive, s.Repeat, s.Grace, s.Losses)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("got %s", got)
			}
		})
	}
}
