// Package build calls the go command for `distgear run`, `build` and `test`.
//
//	b, err := build.New(ctx, build.Config{Flags: flags, Stderr: os.Stderr})
//	defer b.Close()
//	binary, err := b.Executable(ctx, build.Woven, []string{"./cmd/app"})
//
// # Guarantees
//
// Apart from the output of Bundle, all files are in DistGear's cache. Close removes those of one
// Builder; if the process is killed, a later Builder does.
//
// # Failures
//
// If the go command fails, its messages are on Stderr and the error is an ExitError.
package build

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/toolchain"
)

// Kind says which go command builds a program.
type Kind string

// The kinds of builds.
const (
	Plain Kind = "plain"
	Woven Kind = "woven"
)

// ExitError is the exit code of a go command that has failed and has said why.
type ExitError int

func (e ExitError) Error() string { return fmt.Sprintf("go exited with code %d", int(e)) }

// Config says how the go command is called.
type Config struct {
	Dir            string    // its working directory; empty means that of this process
	Arch           string    // builds for linux/Arch, whatever GOOS and GOARCH say; empty means as they say, but Linux on a Mac
	Flags          []string  // Go's build flags, each as -name or -name=value
	Stdout, Stderr io.Writer // for its messages; they must be set
}

// A Builder builds programs in a temporary directory.
type Builder struct {
	// ApproveCopies is called when a server has compiled, and before anything is written. Its error is that of the build.
	// Nil approves all.
	ApproveCopies func(context.Context) error

	config      Config
	toolchain   *toolchain.Toolchain
	defaults    []string // GOFLAGS
	moduleCache string   // GOMODCACHE
	work        *os.File // the temporary directory, locked
}

// New finds the toolchain, and refuses flags with which a program cannot be woven.
func New(ctx context.Context, config Config) (*Builder, error) {
	t, err := toolchain.FindFor(ctx, config.Dir, config.Arch)
	if err != nil {
		return nil, err
	}

	var env struct{ GOFLAGS, GOMODCACHE, GOENV string }
	output, err := t.Plain(ctx, "env", "-json", "GOFLAGS", "GOMODCACHE", "GOENV").Output()
	if err == nil {
		err = json.Unmarshal(output, &env)
	}
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	b := &Builder{config: config, toolchain: t, defaults: strings.Fields(env.GOFLAGS), moduleCache: env.GOMODCACHE}
	if err := b.checkFlags(); err != nil {
		return nil, err
	}

	if b.work, err = makeWorkDir(filepath.Join(t.Cache, "work")); err != nil {
		return nil, err
	}
	if t.IsCross() {
		if err := copySettingsWithoutGOBIN(env.GOENV, b.crossSettings()); err != nil {
			b.Close()
			return nil, err
		}
	}
	return b, nil
}

// crossSettings returns the file that replaces that of `go env -w` when Go installs for another platform.
func (b *Builder) crossSettings() string { return filepath.Join(b.work.Name(), "go.env") }

// copySettingsWithoutGOBIN copies the file of `go env -w`. An empty variable does not override a line of that file.
func copySettingsWithoutGOBIN(from, to string) error {
	settings, _ := os.ReadFile(from) // Go also does without a file that it cannot read
	return os.WriteFile(to, append(settings, "\nGOBIN=\n"...), 0o600)
}

// Close removes the temporary directory, unless the flag -work asks to keep it.
func (b *Builder) Close() {
	if b.flag("work") != "true" {
		_ = os.RemoveAll(b.work.Name()) // a later Builder tries again
	}
	_ = b.work.Close()
}

// flag returns the value of one of Go's flags: "true" if it has none, and "" if it is not given.
func (b *Builder) flag(name string) (value string) {
	for _, given := range slices.Concat(b.defaults, b.config.Flags) {
		given = strings.TrimLeft(strings.Trim(given, `'"`), "-")
		if given == name {
			value = "true"
		} else if rest, ok := strings.CutPrefix(given, name+"="); ok {
			value = rest
		}
	}
	return value
}

func (b *Builder) checkFlags() error {
	var faults []error
	for _, rule := range []struct{ name, allowed, why string }{
		{"race", "false", "remove it from GOFLAGS; distgear has its own flag -race"},
		{"msan", "false", "it needs C code"},
		{"asan", "false", "it needs C code"},
		{"buildmode", "default exe", "all processes must have the same addresses"},
		{"linkshared", "false", "all processes must have the same addresses"},
		{"compiler", "gc", "only Go's own compiler can instrument a program"},
	} {
		if value := b.flag(rule.name); value != "" && !slices.Contains(strings.Fields(rule.allowed), value) {
			faults = append(faults, fmt.Errorf("cannot build with -%s=%s: %s", rule.name, value, rule.why))
		}
	}
	return errors.Join(faults...)
}

// command returns a go command that ends with this process.
func (b *Builder) command(ctx context.Context, kind Kind, args ...string) *exec.Cmd {
	cmd := b.toolchain.Plain(ctx, args...)
	if kind == Woven {
		cmd = b.toolchain.Woven(ctx, args...)
	}
	cmd.Dir = b.config.Dir
	cmd.Env = append(cmd.Environ(), "GOTMPDIR="+b.work.Name())
	endWithParent(cmd)
	return cmd
}

func runGo(cmd *exec.Cmd) error {
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return ExitError(exit.ExitCode())
	}
	return err
}

// prepare makes the woven toolchain if kind needs it.
func (b *Builder) prepare(ctx context.Context, kind Kind) error {
	if kind == Plain {
		return nil
	}
	return b.toolchain.Prepare(ctx, b.config.Stderr)
}

// Executable builds one program, given as for `go run`. The file exists until Close.
func (b *Builder) Executable(ctx context.Context, kind Kind, targets []string) (string, error) {
	b.toolchain.WarnOfCgo(ctx, b.config.Stderr, b.config.Flags, targets)
	if err := b.prepare(ctx, kind); err != nil {
		return "", err
	}
	cmd := b.buildCommand(ctx, kind, b.flagsWithoutDebugInfo(), targets)
	cmd.Stdout, cmd.Stderr = b.config.Stdout, b.config.Stderr
	if err := runGo(cmd); err != nil {
		return "", err
	}

	names, err := b.built(kind, targets)
	if err != nil {
		return "", err
	}
	if len(names) > 1 {
		return "", fmt.Errorf("%s matches several programs: %s", targets[0], strings.Join(names, ", "))
	}
	return filepath.Join(b.outputDir(kind), names[0]), nil
}

// flagsWithoutDebugInfo returns the flags for a binary that no debugger will see, which links
// much faster. A second -ldflags would replace the user's, so these are left as they are.
func (b *Builder) flagsWithoutDebugInfo() []string {
	if b.flag("ldflags") != "" {
		return b.config.Flags
	}
	return append([]string{"-ldflags=-s -w"}, b.config.Flags...)
}

func (b *Builder) kindDir(kind Kind) string { return filepath.Join(b.work.Name(), string(kind)) }

// outputDir returns the folder of the executables. For another platform it is where `go install`
// puts them if kindDir is the GOPATH.
func (b *Builder) outputDir(kind Kind) string {
	if b.toolchain.IsCross() {
		return filepath.Join(b.kindDir(kind), "bin", strings.ReplaceAll(b.toolchain.Platform(), "/", "_"))
	}
	return b.kindDir(kind)
}

// buildCommand returns the command that builds into outputDir, where Go chooses the names.
func (b *Builder) buildCommand(ctx context.Context, kind Kind, flags, targets []string) *exec.Cmd {
	if !hasVersion(targets) {
		return b.command(ctx, kind, slices.Concat([]string{"build", "-o", b.outputDir(kind) + "/"}, flags, targets)...)
	}

	cmd := b.command(ctx, kind, slices.Concat([]string{"install"}, flags, targets)...)
	if b.toolchain.IsCross() { // Go refuses GOBIN then
		cmd.Env = append(cmd.Env, "GOBIN=", "GOENV="+b.crossSettings(), "GOPATH="+b.kindDir(kind), "GOMODCACHE="+b.moduleCache)
	} else {
		cmd.Env = append(cmd.Env, "GOBIN="+b.outputDir(kind))
	}
	return cmd
}

// hasVersion reports whether the target is of the form package@version.
func hasVersion(targets []string) bool {
	return len(targets) > 0 && strings.Contains(targets[0], "@") && !isLocal(targets[0])
}

// isLocal reports whether a target names a file or directory.
func isLocal(target string) bool {
	return strings.HasPrefix(target, ".") || filepath.IsAbs(target) || strings.HasSuffix(target, ".go")
}

// built returns the names of the executables in outputDir, of which there is at least one.
func (b *Builder) built(kind Kind, targets []string) (names []string, err error) {
	entries, _ := os.ReadDir(b.outputDir(kind))
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	if len(names) == 0 {
		return nil, fmt.Errorf("%s is not a main package", strings.Join(targets, " "))
	}
	return names, nil
}

// resolve returns a path as the go command understands it.
func (b *Builder) resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(b.config.Dir, path)
}

// Target returns the release of Go that builds, and the architecture that it builds for.
func (b *Builder) Target() (goVersion, arch string) { return b.toolchain.Version, b.toolchain.Arch }

// Toolchain returns the Go that builds.
func (b *Builder) Toolchain() *toolchain.Toolchain { return b.toolchain }
