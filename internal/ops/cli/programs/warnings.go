package programs

// This file warns of settings of a program that are not read, have no effect, or contradict each other. They
// are not refused, since a build that has worked must keep working.

import (
	"context"
	"fmt"
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
)

func (a *app) warnf(format string, args ...any) {
	_, _ = fmt.Fprintf(a.Errs, "distgear: "+format+"\n", args...)
}

// warnOfSettings is for the commands that read the source of targets.
func (a *app) warnOfSettings(ctx context.Context, args goArgs, targets []string) {
	s, _ := settings.OfFile(filepath.Join(args.dir, distgear.ConfigFile)) // fillSettings has reported its faults
	for _, warning := range slices.Concat(unreadFiles(ctx, args, targets), idleKeys(&s), contradictions(&s)) {
		a.warnf("%s", warning)
	}
}

// warnOfIdleState is for `distgear run`. It refuses nothing: a shell that is set up for one server runs other programs too.
func (a *app) warnOfIdleState(s *settings.Settings) {
	switch isNamed := variableOfState() == "DISTGEAR_STATE"; {
	case isNamed && !s.Copies.AreMeant():
		a.warnf("DISTGEAR_STATE has no effect: %s names no roots", distgear.ConfigFile)
	case isNamed && s.Hub == "":
		a.warnf("DISTGEAR_STATE has no effect: without a hub, the state ends with this command")
	default:
		a.warnOfTwoStates()
	}
}

// idleKeys reports the keys of a file that need roots if it has none, and those that need a home if it has some.
func idleKeys(s *settings.Settings) []string {
	idle := settings.All(settings.Servers)
	format := "%s has %s but no roots, so this program has no copies and shares no state: add roots, which `distgear init -print` suggests"
	if s.Copies.AreMeant() {
		idle = settings.IgnoredByCopies()
		format = "%s has roots, and copies ignore %s: remove that, unless it is for `distgear test`"
	}

	var keys []string
	for _, setting := range idle {
		if setting.HasValue(s) {
			keys = append(keys, setting.Key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	slices.Sort(keys)
	return []string{fmt.Sprintf(format, distgear.ConfigFile, strings.Join(keys, ", "))}
}

// contradictions reports the names that stand in two lists which exclude each other.
func contradictions(s *settings.Settings) (warnings []string) {
	for _, pair := range []struct {
		keys, outcome string
		first, second []string
	}{
		{"own and shared", "each copy has its own", s.Copies.Own, s.Copies.Shared},
		{"roots and own", "copies share it", s.Copies.Roots, s.Copies.Own},
		{"home and spread", "it stays at home", s.Home, s.Spread},
	} {
		for _, name := range pair.first {
			// A name may begin with more or less of its import path.
			isSame := func(other string) bool {
				return strings.HasSuffix("/"+name, "/"+other) || strings.HasSuffix("/"+other, "/"+name)
			}
			if slices.ContainsFunc(pair.second, isSame) {
				warnings = append(warnings, fmt.Sprintf("%s lists %s in both %s, so %s: remove one of the two", distgear.ConfigFile, name, pair.keys, pair.outcome))
			}
		}
	}
	return warnings
}

// warnOfIgnoredRoots is for `distgear test`, whose "ok" would otherwise pass for a test of copies.
func (a *app) warnOfIgnoredRoots(ctx context.Context, args goArgs) {
	// The other words may be flags and their values.
	paths := slices.DeleteFunc(slices.Clone(args.rest), func(word string) bool { return !build.IsLocalImport(word) })
	own := settingsFile{path: filepath.Join(args.dir, distgear.ConfigFile)}

	for _, file := range append([]settingsFile{own}, otherFiles(ctx, args, paths)...) {
		if s, _ := settings.OfFile(file.path); s.Copies.AreMeant() {
			what := "the roots"
			if len(s.Copies.Roots) == 0 {
				what = "active: one"
			}
			a.warnf("distgear test ignores %s in %s, so these tests say nothing about copies: for that, use `distgear run -copies 3 -test COMMAND`", what, file.path)
			return
		}
	}
}

// unreadFiles reports the files of settings that seem meant for the targets. Only the working directory's counts.
func unreadFiles(ctx context.Context, args goArgs, targets []string) (warnings []string) {
	for _, file := range otherFiles(ctx, args, targets) {
		dir := filepath.Dir(file.path)
		if s, _ := settings.OfFile(file.path); s.Copies.AreMeant() {
			warnings = append(warnings, fmt.Sprintf("%s names roots and is not read, so this program does not share them: run the command in %s", file.path, dir))
		} else if file.isBeside {
			warnings = append(warnings, fmt.Sprintf("%s is not read: for its settings, run the command in %s", file.path, dir))
		}
	}
	return warnings
}

// A settingsFile is a distgear.yaml.
type settingsFile struct {
	path     string
	isBeside bool // it lies in the folder of a target
}

// otherFiles returns the files of settings beside and above the targets, but for the working directory's.
func otherFiles(ctx context.Context, args goArgs, targets []string) (files []settingsFile) {
	read, _ := os.Stat(filepath.Join(args.dir, distgear.ConfigFile))
	seen := map[string]bool{}

	for _, folder := range packageFolders(ctx, args, targets) {
		// A file further up may be for another program, unless the working directory has none.
		for dir := folder; !seen[dir]; dir = filepath.Dir(dir) {
			seen[dir] = true
			file := filepath.Join(dir, distgear.ConfigFile)
			if info, err := os.Stat(file); err == nil && !os.SameFile(info, read) {
				files = append(files, settingsFile{file, dir == folder})
			}

			if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil || read != nil {
				break
			}
		}
	}
	return files
}

// packageFolders returns the absolute folders of the targets. It leaves their faults to the build.
func packageFolders(ctx context.Context, args goArgs, targets []string) (folders []string) {
	if len(targets) == 0 {
		targets = []string{"."}
	}

	var patterns []string
	for _, target := range targets {
		isPath := build.IsLocalImport(target) || filepath.IsAbs(target)
		switch {
		case strings.HasSuffix(target, ".go"):
			folders = append(folders, filepath.Dir(target))
		case isPath && !strings.Contains(target, "..."):
			folders = append(folders, target)
		case !strings.Contains(target, "@"): // a target with a version is downloaded, and has no folder of the user
			patterns = append(patterns, target)
		}
	}

	// Asking Go delays the start, so plain paths do without.
	if len(patterns) > 0 {
		const format = `{{if eq .Name "main"}}{{.Dir}}{{end}}`
		list := exec.CommandContext(ctx, "go", slices.Concat([]string{"list", "-e", "-find", "-f", format}, args.flags, []string{"--"}, patterns)...)
		list.Dir = args.dir
		list.Env = append(list.Environ(), "GOOS=linux")
		output, _ := list.Output()
		folders = append(folders, strings.FieldsFunc(string(output), func(r rune) bool { return r == '\n' })...)
	}

	for i, folder := range folders {
		if !filepath.IsAbs(folder) {
			folders[i], _ = filepath.Abs(filepath.Join(args.dir, folder))
		}
	}
	return folders
}

// unusableDirectories is for `distgear check`. A run prints the same when it starts, on the machine that counts.
func unusableDirectories(m settings.Machines, dir string) (warnings []string) {
	if len(m.Commands) > 0 && len(m.Common) == 0 {
		warnings = append(warnings, "commands has no effect without common: list the commands' working directory there, which all machines must mount")
	}

	for _, common := range m.Common {
		path := common
		if !filepath.IsAbs(path) {
			path = filepath.Join(dir, path)
		}
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			warnings = append(warnings, fmt.Sprintf("common lists %s, which is not a directory on this machine", common))
		}
	}
	return warnings
}
