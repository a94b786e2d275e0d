package launch

import (
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestWhyNoSurvival(t *testing.T) {
	for _, c := range []struct{ version, arch, mode, want string }{
		{"go1.27.0", "amd64", "", ""},
		{"go1.27.5 X:jsonv2", "amd64", protocol.ModeVerify, ""},
		{"go1.27.3-X:simd", "amd64", "", ""},
		{"go1.28rc1", "amd64", "", "is of go1.28rc1"},
		{"devel go1.27-abcdef", "amd64", "", "is of devel"},
		{"go1.27.5", "arm64", "", "is for arm64"},
		{"go1.27.5", "amd64", protocol.ModeRace, "-race"},
	} {
		if got := WhyNoSurvival(c.version, c.arch, []string{c.mode}); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestModesOfHome(t *testing.T) {
	for _, given := range [][]string{nil, {protocol.ModeRace}} {
		possible := WhyNoSurvival(runtime.Version(), runtime.GOARCH, given) == ""
		for _, survive := range []Survival{SurviveAuto, SurviveAlways, SurviveOff} {
			var stderr strings.Builder
			o := Options{Binary: os.Args[0], Modes: given, Survive: survive, Attended: true, Stderr: &stderr}
			modes, err := o.modesOfHome()

			auto, always := survive == SurviveAuto, survive == SurviveAlways
			got := []bool{slices.Contains(modes, protocol.ModeSurvive), slices.Contains(modes, protocol.ModeSurviveAlways), stderr.Len() > 0, err != nil}
			if !slices.Equal(got, []bool{auto && possible, always && possible, auto && !possible, always && !possible}) {
				t.Errorf("survival %d with the modes %q: got %v, %q, %v", survive, given, modes, &stderr, err)
			}
		}
	}
}
