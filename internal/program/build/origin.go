package build

import (
	"cmp"
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
)

const (
	modulePath  = "github.com/distgear/distgear"
	commandPath = modulePath + "/cmd/distgear"
)

// An origin tells what a distgear command was built from. Users get the command in three ways:
//
//	go install …@version   has version and sum
//	go install in a clone  has clone; and revision, unless it was built with -buildvcs=false
//	a release archive      has version and revision
//
// distgear.Version would not do, since many commits have the same.
type origin struct {
	executable string

	version  string // of the module; empty unless it identifies the source
	sum      string // of the module, as in go.sum
	revision string // the commit
	clone    string // the folder of the source, if it still exists
}

func ownOrigin() (origin, error) {
	executable, err := os.Executable()
	if err == nil {
		executable, err = filepath.EvalSymlinks(executable) // macOS reports the link
	}
	if err != nil {
		return origin{}, err
	}

	info, _ := debug.ReadBuildInfo()
	_, file, _, _ := runtime.Caller(0)
	return newOrigin(executable, cmp.Or(info, &debug.BuildInfo{}), filepath.Join(file, "../../../..")), nil
}

// newOrigin takes the module's folder as the compiler has recorded it, which is relative after -trimpath.
func newOrigin(executable string, info *debug.BuildInfo, compiledIn string) origin {
	o := origin{executable: executable}
	if m := info.Main; m.Path == modulePath && m.Replace == nil {
		o.sum, o.revision = m.Sum, settingOf(info, "vcs.revision")
		if m.Version != "(devel)" && !strings.HasSuffix(m.Version, "+dirty") {
			o.version = m.Version
		}
	}

	if _, err := os.Stat(filepath.Join(compiledIn, "go.mod")); err == nil && filepath.IsAbs(compiledIn) && o.sum == "" {
		o.clone = compiledIn
	}
	return o
}

func settingOf(info *debug.BuildInfo, key string) string {
	for _, setting := range info.Settings {
		if setting.Key == key {
			return setting.Value
		}
	}
	return ""
}

// companion returns the path at which a ready-made command for linux/arch may lie, so that no source is needed.
func (o origin) companion(arch string) string {
	return filepath.Join(filepath.Dir(o.executable), "distgear-linux-"+arch)
}

// checkCompanion returns an error unless the companion is this version of the command, for linux/arch.
func (o origin) checkCompanion(arch string) error {
	path := o.companion(arch)
	if o.version == "" {
		return fmt.Errorf("this distgear records no exact version, so %s cannot be compared with it: remove that file", path)
	}

	advice := fmt.Sprintf("replace it with distgear %s for linux/%s, or remove it", o.version, arch)
	info, err := buildinfo.ReadFile(path)
	if err != nil || info.Path != commandPath {
		return fmt.Errorf("%s cannot be read as a distgear command: %s", path, advice)
	}
	if platform := settingOf(info, "GOOS") + "/" + settingOf(info, "GOARCH"); platform != "linux/"+arch || info.Main.Version != o.version {
		return fmt.Errorf("%s is %s for %s: %s", path, info.Main.Version, platform, advice)
	}
	return nil
}

// download returns the folder of this version in Go's module cache.
func (o origin) download(ctx context.Context, goCommand goRunner, arch string) (string, error) {
	if o.version == "" {
		return "", errors.New("this distgear records no exact version, and its source is not on this machine: install it with `go install " +
			commandPath + "@VERSION`, or with `go install ./cmd/distgear` in a clone that you keep, without -trimpath")
	}

	// The go command describes the module also when it fails. It fails after a good download if it is too old to build that.
	var module struct{ Dir, Sum, Error string }
	output, err := goCommand(ctx, "mod", "download", "-json", modulePath+"@"+o.version)
	err = cmp.Or(err, json.Unmarshal(output, &module))
	if module.Error != "" {
		err = errors.New(module.Error)
	}

	switch {
	case module.Dir == "":
		return "", fmt.Errorf("its source cannot be downloaded: copy distgear from the archive of %s for linux/%s to %s (%w)", o.version, arch, o.companion(arch), err)
	case o.sum != "" && module.Sum != o.sum:
		return "", fmt.Errorf("the source of %s differs from that of this distgear: run `go install %s@%[1]s` again", o.version, commandPath)
	}
	return module.Dir, nil
}

// ownFilesFormat makes `go list` print the files of the main module that a build reads, one a line.
const ownFilesFormat = `{{if and .Module .Module.Main}}{{.Module.GoMod}}
{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{end}}`

// checkClone returns an error if there is a clone, and it has changed since the executable was built.
func (o origin) checkClone(ctx context.Context, goCommand goRunner) error {
	if o.clone == "" {
		return nil
	}
	advice := "run `go install ./cmd/distgear` in " + o.clone

	if o.revision != "" {
		head, err := exec.CommandContext(ctx, "git", "-C", o.clone, "rev-parse", "HEAD").Output()
		if err == nil && strings.TrimSpace(string(head)) != o.revision {
			return fmt.Errorf("this distgear is of commit %.12s, and its clone is now at %.12s: %s", o.revision, head, advice)
		}
	}

	// Go records nothing of changes that are not committed, so only the files' times can tell.
	built, err := os.Stat(o.executable)
	if err != nil {
		return err
	}
	files, err := goCommand(ctx, "list", "-deps", "-f", ownFilesFormat, commandPath)
	if err != nil {
		return fmt.Errorf("its source cannot be loaded: %s (%w)", advice, err)
	}
	for file := range strings.FieldsFuncSeq(string(files), func(r rune) bool { return r == '\n' }) {
		if info, err := os.Stat(file); err != nil || info.ModTime().After(built.ModTime()) {
			return fmt.Errorf("%s has changed since this distgear was built: %s", file, advice)
		}
	}
	return nil
}
