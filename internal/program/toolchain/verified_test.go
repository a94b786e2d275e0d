//go:build linux && (amd64 || arm64)

package toolchain

import (
	"go/build/constraint"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const howToInsist = "\nto build anyway, at the risk of wrong results, set DISTGEAR_UNVERIFIED_GO=true"

func TestPrepare_RefusesWhatIsNotVerified(t *testing.T) {
	for _, test := range []struct{ name, fips140, experiments, release, want string }{
		{name: "a later release", release: "go1.28.0", want: "your Go is go1.28.0: update DistGear, or choose an earlier Go, as with GOTOOLCHAIN=go1.27.0"},
		{name: "its candidate", release: "go1.28rc1", want: "GOTOOLCHAIN=go1.27.0"},
		{name: "its development", release: "go1.28-devel_abcdef", want: "GOTOOLCHAIN=go1.27.0"},
		{name: "an archive of FIPS", fips140: "v1.0.0", want: "would not share the keys that they generate: unset it, or set GOFIPS140=latest"},
		{name: "an alias for one", fips140: "inprocess", want: "set GOFIPS140=latest"},
		{name: "another generator", experiments: "jsonv2,boringcrypto", want: "boringcrypto, which may replace code that it changes: remove that from GOEXPERIMENT=jsonv2,boringcrypto"},
		{name: "a default that is off", experiments: "nogreenteagc", want: "nogreenteagc, which may replace code that it changes: remove that from GOEXPERIMENT=nogreenteagc"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv(EnvCache, t.TempDir())
			t.Setenv(EnvUnverified, "")
			t.Setenv("GOFIPS140", test.fips140)
			t.Setenv("GOEXPERIMENT", test.experiments)
			tools := find(t)
			if test.release != "" {
				tools.Version = test.release
			}
			wantRefusal(t, tools, test.want+howToInsist)

			// A GOROOT in the cache changes nothing.
			must(t, files{readyFile: nil}.writeTo(tools.WovenRoot()))
			if tools.Prepare(t.Context(), nil) == nil {
				t.Error("it is accepted with a warm cache")
			}

			t.Setenv(EnvUnverified, "true")
			var progress strings.Builder
			if must(t, tools.Prepare(t.Context(), &progress)); !strings.Contains(progress.String(), test.want) {
				t.Errorf("a user who insists is told %q", &progress)
			}
		})
	}
}

func TestDoubts_AreNoneOfWhatIsVerified(t *testing.T) {
	t.Setenv("GOFIPS140", "latest")
	t.Setenv("GOEXPERIMENT", "nodwarf5,jsonv2,greenteagc,noboringcrypto") // the last two are defaults
	tools := find(t)
	tools.Version = newestRelease + ".99"
	if doubts, err := tools.doubts(t.Context()); len(doubts) > 0 || err != nil {
		t.Errorf("got %q, %v", doubts, err)
	}
}

// With a tag of the user's, the go command could compile another file in place of one that an edit has changed.
func TestEdits_ChangeNoFileThatAUsersTagReplaces(t *testing.T) {
	tools := find(t)
	all, err := tools.WovenFiles()
	must(t, err)

	harmless := strings.Fields(`
		unix aix android darwin dragonfly freebsd illumos ios js linux netbsd openbsd plan9 solaris wasip1 windows zos
		386 amd64 arm arm64 arm64be loong64 mips mipsle mips64 mips64le ppc64 ppc64le riscv64 s390x wasm`)
	harmless = append(harmless,
		"race", "msan", "asan", // package build refuses these
		"nethttpomithttp2", // the edited function is gone, with its caller
	)

	for name := range all {
		original, err := os.ReadFile(filepath.Join(tools.Root, "src", name))
		if err != nil {
			continue // an added file
		}
		for line := range strings.Lines(string(original)) {
			if !constraint.IsGoBuild(line) {
				continue
			}
			expression, err := constraint.Parse(line)
			must(t, err)
			expression.Eval(func(tag string) bool {
				experiment, isExperiment := strings.CutPrefix(tag, "goexperiment.")
				isRefused := isExperiment && !slices.Contains(verifiedExperiments(), experiment)
				if !isRefused && !slices.Contains(harmless, tag) {
					t.Errorf("%s depends on the tag %s", name, tag)
				}
				return true
			})
			break
		}
	}
}

func TestWhyParserIsOld(t *testing.T) {
	const start = "this distgear was built with go1.26.8, so it takes what is new in go1.27 for errors in your source; install it again: "
	for _, test := range []struct{ ownGo, usersGo, ownVersion, want string }{
		{"go1.26.0", "go1.26.8", "v0.5.0", ""},
		{"go1.26.8", "go1.25.3", "v0.5.0", ""},
		{"go1.26.8 X:nodwarf5", "go1.27.3-X:nodwarf5", "v0.5.0", start + "GOTOOLCHAIN=go1.27.3 go install github.com/distgear/distgear/cmd/distgear@v0.5.0"},
		{"go1.26.8", "go1.27rc1", "(devel)", start + "GOTOOLCHAIN=go1.27rc1 go install ./cmd/distgear (in its clone)"},
	} {
		if got := whyParserIsOld(test.ownGo, test.usersGo, test.ownVersion); got != test.want {
			t.Errorf("%s for %s: got %q, want %q", test.ownGo, test.usersGo, got, test.want)
		}
	}
}
