package toolchain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/version"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// oldestRelease is the first release of Go that the edits fit.
const oldestRelease = "go1.27"

// readyFile marks a woven GOROOT that is complete.
const readyFile = "READY"

// Prepare makes the woven Go unless it is there, and says so on progress, because that takes
// minutes. If the release lacks something that DistGear needs, the error names it. So it does
// for a release or a setting that is not verified, unless the user insists. Prepare also removes
// the woven toolchains that have been unused for 30 days.
func (t *Toolchain) Prepare(ctx context.Context, progress io.Writer) error {
	if err := t.supported(); err != nil {
		return err
	}
	doubts, err := t.doubts(ctx)
	if err != nil {
		return err
	}
	if err := RefuseUnlessInsisted(progress, doubts...); err != nil {
		return err
	}
	t.trimCache(ctx, time.Now())

	ready := filepath.Join(t.WovenRoot(), readyFile)
	if exists(ready) {
		return nil
	}

	compiler, library, err := t.wovenSources()
	if err != nil {
		return err
	}
	if progress != nil {
		_, _ = fmt.Fprintf(progress, "distgear: preparing %s in %s; this happens once and takes a minute or two\n", t.Version, t.Cache)
	}

	unlock, err := lockFile(ctx, filepath.Join(t.Cache, "lock"))
	if err != nil {
		return err
	}
	defer unlock()
	if exists(ready) {
		return nil
	}

	if err := t.buildCompiler(ctx, compiler); err != nil {
		return err
	}
	if err := t.assembleRoot(library); err != nil {
		return err
	}

	// Compiling finds what the added files use and the release lacks. The packages left out are
	// large, few programs need them, and their additions use next to nothing.
	packages := slices.DeleteFunc(slices.Sorted(maps.Keys(libraryEdits())), func(pkg string) bool {
		return strings.HasPrefix(pkg, "net") || strings.HasPrefix(pkg, "crypto") || pkg == "runtime/cgo"
	})
	if err := t.build(ctx, t.Woven(ctx, append([]string{"build"}, packages...)...)); err != nil {
		return err
	}
	return os.WriteFile(ready, nil, 0o600)
}

func (t *Toolchain) supported() error {
	if t.hostOS != "linux" && t.hostOS != "darwin" || t.targetOS != "linux" || t.Arch != "amd64" && t.Arch != "arm64" {
		return fmt.Errorf("a program for many processes is built on Linux or macOS, for Linux on amd64 or arm64; this is %s for %s/%s", t.hostOS, t.targetOS, t.Arch)
	}
	if version.Compare(t.Version, oldestRelease) < 0 {
		return fmt.Errorf("%s is not supported: DistGear needs %s or later: update Go, or set GOTOOLCHAIN=%[2]s.0", t.Version, oldestRelease)
	}
	return nil
}

// WovenFiles returns the files that the woven Go adds to the user's, and those that it changes, by
// their paths beneath GOROOT/src. It builds nothing.
func (t *Toolchain) WovenFiles() (map[string][]byte, error) {
	compiler, library, err := t.wovenSources()
	if err != nil {
		return nil, err
	}
	maps.Copy(library, compiler)
	return library, nil
}

func (t *Toolchain) wovenSources() (compiler, library files, err error) {
	compiler, compilerErr := t.weave(compilerFiles(), compilerEdits())
	library, libraryErr := t.weave(libraryFiles(), libraryEdits())
	if err := errors.Join(compilerErr, libraryErr); err != nil {
		return nil, nil, fmt.Errorf("%s is not supported by this version of DistGear:\n%w", t.Version, err)
	}
	return compiler, library, nil
}

// leaveUsersModule keeps the user's module and flags from a go command.
func leaveUsersModule(cmd *exec.Cmd) {
	cmd.Dir = string(filepath.Separator)
	cmd.Env = append(cmd.Env, "GOFLAGS=-buildvcs=false", "GOWORK=off", "PWD="+cmd.Dir)
}

// build runs a go command on Go's own source.
func (t *Toolchain) build(ctx context.Context, cmd *exec.Cmd) error {
	leaveUsersModule(cmd)
	_, err := output(cmd)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("%s does not build with DistGear's changes:\n%w", t.Version, err)
	}
	return nil
}

// ToolsFlag is the flag with which the woven tools are compiled. A go command of [Toolchain.Plain]
// that has it finds their packages in the build cache.
const ToolsFlag = "-gcflags=cmd/...=-dwarf=false"

// PortableEnv returns the variables for building an executable that runs on every machine of its
// platform, whatever processor level or C compiler the user has chosen for programs.
func PortableEnv() []string {
	return []string{"CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GOEXPERIMENT=", "GOFIPS140=off"}
}

// wovenTools lists the tools of Go that are built with changes.
func wovenTools() []string { return []string{"asm", "compile"} }

func (t *Toolchain) toolsDir() string { return filepath.Join(t.compilerDir(), "tools") }

func (t *Toolchain) buildCompiler(ctx context.Context, changed files) error {
	if exists(t.toolsDir()) {
		return nil
	}

	sources := filepath.Join(t.compilerDir(), "src")
	replace := map[string]string{}
	for name := range changed {
		replace[filepath.Join(t.PlainRoot, "src", name)] = filepath.Join(sources, name)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	changed["overlay.json"] = overlay
	if err := changed.writeTo(sources); err != nil {
		return err
	}

	// The compiler's profile would make it a little faster and this build much slower.
	unfinished := t.toolsDir() + ".new"
	cmd := t.Plain(ctx, "build", "-overlay", filepath.Join(sources, "overlay.json"), "-pgo=off",
		ToolsFlag, "-ldflags=-s -w", "-o", unfinished+"/")
	for _, tool := range wovenTools() {
		cmd.Args = append(cmd.Args, "cmd/"+tool)
	}

	// The tools run on this machine and serve all later builds, whatever this one's target is.
	// On macOS the linker signs them, so they must not be changed afterwards.
	cmd.Env = slices.Concat(cmd.Env, []string{"GOOS=" + t.hostOS, "GOARCH=" + t.hostArch}, PortableEnv())
	if err := t.build(ctx, cmd); err != nil {
		return err
	}
	return os.Rename(unfinished, t.toolsDir())
}

// assembleRoot makes the woven GOROOT: a copy of the standard library with the changed files, the
// woven tools, and links to all else.
func (t *Toolchain) assembleRoot(changed files) error {
	root := t.WovenRoot()
	if err := os.RemoveAll(root); err != nil {
		return err
	}

	tools := filepath.Join("pkg", "tool", t.hostOS+"_"+t.hostArch)
	err := errors.Join(t.linkEntries(".", "src", "pkg"), t.linkEntries("pkg", "tool"), t.linkEntries(tools, wovenTools()...))
	for _, tool := range wovenTools() {
		err = errors.Join(err, os.Symlink(filepath.Join(t.toolsDir(), tool), filepath.Join(root, tools, tool)))
	}
	return errors.Join(
		err,
		copyLibrary(filepath.Join(t.Root, "src"), filepath.Join(root, "src")),
		changed.writeTo(filepath.Join(root, "src")),
	)
}

// linkEntries makes a folder of the woven GOROOT, with links to what is in that of the user's.
func (t *Toolchain) linkEntries(dir string, except ...string) error {
	entries, err := os.ReadDir(filepath.Join(t.Root, dir))
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(t.WovenRoot(), dir), 0o750); err != nil {
		return err
	}

	for _, entry := range entries {
		if slices.Contains(except, entry.Name()) {
			continue
		}
		name := filepath.Join(dir, entry.Name())
		if err := os.Symlink(filepath.Join(t.Root, name), filepath.Join(t.WovenRoot(), name)); err != nil {
			return err
		}
	}
	return nil
}

// copyLibrary copies the standard library without its tests. Links would not do: go neither embeds
// a linked file nor looks for packages in a linked folder.
func copyLibrary(from, to string) error {
	source := os.DirFS(from)
	return fs.WalkDir(source, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == "cmd":
			if err := os.Symlink(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
				return err
			}
			return fs.SkipDir
		case entry.IsDir() && entry.Name() == "testdata":
			return fs.SkipDir
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o750)
		case strings.HasSuffix(name, "_test.go"):
			return nil
		}

		text, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), text, 0o600)
	})
}

func (all files) writeTo(dir string) error {
	for name, text := range all {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			return err
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
