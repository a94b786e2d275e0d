package toolchain

// This file refuses the releases and settings of Go with which DistGear has not been verified. The edits may apply to
// those and still be wrong, or change files that the go command does not compile.

import (
	"context"
	"errors"
	"fmt"
	"go/version"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// EnvUnverified names the environment variable with which a user insists on a Go that DistGear has not been verified with.
const EnvUnverified = "DISTGEAR_UNVERIFIED_GO"

// newestRelease is the last release of Go that has been surveyed: see docs/internals/runtime.md.
const newestRelease = "go1.27"

// verifiedExperiments lists the experiments that may differ from a release's default.
func verifiedExperiments() []string {
	return []string{
		"arenas", // an edit keeps arenas to one process
		"dwarf5", // it changes only debugging information, and some distributions switch it off
		"jsonv2", // the survey reads both implementations
		"simd",   // TestVectorStores
	}
}

// RefuseUnlessInsisted returns an error with the doubts, each of which names its remedy. If the user has set EnvUnverified,
// it writes them to w instead, unless that is nil.
func RefuseUnlessInsisted(w io.Writer, doubts ...string) error {
	if len(doubts) == 0 {
		return nil
	}
	if insists, _ := strconv.ParseBool(os.Getenv(EnvUnverified)); !insists {
		return errors.New(strings.Join(doubts, "\n") + "\nto build anyway, at the risk of wrong results, set " + EnvUnverified + "=true")
	}

	for _, doubt := range doubts {
		if w != nil {
			_, _ = fmt.Fprintf(w, "distgear: building anyway, because %s is set: %s\n", EnvUnverified, doubt)
		}
	}
	return nil
}

// doubts returns what is unverified about this Go and its settings.
func (t *Toolchain) doubts(ctx context.Context) (doubts []string, err error) {
	if version.Compare(version.Lang(t.Version), newestRelease) > 0 {
		doubts = append(doubts, fmt.Sprintf("this version of DistGear has been verified only up to %s, and your Go is %s: "+
			"update DistGear, or choose an earlier Go, as with GOTOOLCHAIN=%[1]s.0", newestRelease, t.Version))
	}

	// Any other value names an archive, which replaces crypto/internal/fips140 and the edits in it.
	if !slices.Contains([]string{"", "off", "latest"}, t.fips140) {
		doubts = append(doubts, fmt.Sprintf("GOFIPS140=%s takes Go's cryptography from an archive that lacks DistGear's changes, so copies "+
			"of a server would not share the keys that they generate: unset it, or set GOFIPS140=latest", t.fips140))
	}

	changed, err := t.changedExperiments(ctx)
	for _, name := range changed {
		if !slices.Contains(verifiedExperiments(), strings.TrimPrefix(name, "no")) {
			doubts = append(doubts, fmt.Sprintf("DistGear has not been verified with the experiment %s, which may replace code that it "+
				"changes: remove that from GOEXPERIMENT=%s", name, t.experiments))
		}
	}
	return doubts, err
}

// changedExperiments returns how the experiments differ from the release's defaults, in the words of GOEXPERIMENT. Only the
// go command knows those defaults, and what words such as "none" stand for.
func (t *Toolchain) changedExperiments(ctx context.Context) (changed []string, err error) {
	if t.experiments == "" {
		return nil, nil
	}

	chosen, err := t.listExperiments(ctx, t.experiments)
	if err != nil {
		return nil, err
	}
	defaults, err := t.listExperiments(ctx, ",") // an empty value would not override `go env -w`
	if err != nil {
		return nil, err
	}

	for _, name := range chosen {
		if !slices.Contains(defaults, name) {
			changed = append(changed, name)
		}
	}
	for _, name := range defaults {
		if !slices.Contains(chosen, name) {
			changed = append(changed, "no"+name)
		}
	}
	return changed, nil
}

// listExperiments returns the experiments that are on with a value of GOEXPERIMENT.
func (t *Toolchain) listExperiments(ctx context.Context, setting string) (names []string, err error) {
	cmd := t.Plain(ctx, "list", "-f", `{{join context.ToolTags " "}}`, "unsafe")
	cmd.Env = append(cmd.Env, "GOEXPERIMENT="+setting)
	leaveUsersModule(cmd)
	tags, err := output(cmd)

	for tag := range strings.FieldsSeq(string(tags)) {
		if name, ok := strings.CutPrefix(tag, "goexperiment."); ok {
			names = append(names, name)
		}
	}
	return names, err
}

// WhyParserIsOld returns "" unless this Go is of a later release than the one that has built this process, whose parser and
// type checker read the user's source. The reason names its remedy.
func (t *Toolchain) WhyParserIsOld() string {
	ownVersion := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		ownVersion = info.Main.Version
	}
	return whyParserIsOld(runtime.Version(), t.Version, ownVersion)
}

func whyParserIsOld(ownGo, usersGo, ownVersion string) string {
	ownGo, _, _ = strings.Cut(ownGo, " ") // experiments may follow
	if !version.IsValid(ownGo) || version.Compare(version.Lang(usersGo), version.Lang(ownGo)) <= 0 {
		return ""
	}

	// Outside the user's module, the go command may choose another toolchain than within it.
	toolchain, _, _ := strings.Cut(usersGo, "-")
	install := "GOTOOLCHAIN=" + toolchain + " go install "
	if strings.HasPrefix(ownVersion, "v") && !strings.HasSuffix(ownVersion, "+dirty") {
		install += "github.com/distgear/distgear/cmd/distgear@" + ownVersion
	} else {
		install += "./cmd/distgear (in its clone)"
	}
	return fmt.Sprintf("this distgear was built with %s, so it takes what is new in %s for errors in your source; install it again: %s",
		ownGo, version.Lang(usersGo), install)
}
