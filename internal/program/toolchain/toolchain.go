// Package toolchain derives, from the user's Go, the Go that builds woven programs: a copy of its
// GOROOT with a changed compiler and a changed standard library.
//
//	t, err := toolchain.Find(ctx, dir)
//	err = t.Prepare(ctx, os.Stderr)
//	err = t.Woven(ctx, "build", ".").Run()
//
// The files that are added come from package woven; edits_*.go list what changes in Go's own
// files. docs/adr/woven-programs.md gives the reasons.
//
// Everything is made once for each release of Go and kept in a folder of its own. The user's
// GOROOT and build cache are only read. Any number of processes may prepare at the same time.
package toolchain

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// EnvCache names the environment variable that moves the folder in which toolchains are kept.
const EnvCache = "DISTGEAR_CACHE"

// Toolchain is one installation of Go.
type Toolchain struct {
	Version   string // such as "go1.27.5"
	Root      string // the user's GOROOT
	Arch      string // the GOARCH that programs are built for
	Cache     string // the folder for all that is derived from this installation
	PlainRoot string // a link to Root: go refuses overlays for a GOROOT beneath the module cache

	dir              string // where commands run
	targetOS         string
	hostOS, hostArch string
	experiments      string // GOEXPERIMENT
	fips140          string // GOFIPS140
	stamps           stamps
}

// Find returns the Go that the go command chooses in dir. An empty dir is the working directory.
// On a system other than Linux, its commands build for Linux unless GOOS names a third system.
func Find(ctx context.Context, dir string) (*Toolchain, error) { return FindFor(ctx, dir, "") }

// FindFor is Find for the target linux/arch, whatever GOOS and GOARCH say. An empty arch is as in Find.
func FindFor(ctx context.Context, dir, arch string) (*Toolchain, error) {
	cmd := exec.CommandContext(ctx, "go", "env", "-json", "GOVERSION", "GOROOT", "GOOS", "GOARCH", "GOHOSTOS", "GOHOSTARCH", "GOEXPERIMENT", "GOFIPS140")
	cmd.Dir = dir
	out, err := output(cmd)
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("the go command is not on the PATH: install Go")
	}
	if err != nil {
		return nil, err
	}
	var env map[string]string
	if err := json.Unmarshal(out, &env); err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}

	t := &Toolchain{
		Root: env["GOROOT"], Arch: cmp.Or(arch, env["GOARCH"]),
		dir: dir, targetOS: env["GOOS"], hostOS: env["GOHOSTOS"], hostArch: env["GOHOSTARCH"],
		experiments: env["GOEXPERIMENT"], fips140: env["GOFIPS140"],
	}
	if arch != "" || t.targetOS == t.hostOS {
		t.targetOS = "linux"
	}
	t.Version, _, _ = strings.Cut(env["GOVERSION"], " ")
	t.stamps = readStamps(t.Root)
	if err := t.makeCache(); err != nil {
		return nil, fmt.Errorf("no directory for DistGear's copy of Go (%s names another): %w", EnvCache, err)
	}
	return t, nil
}

func (t *Toolchain) makeCache() error {
	base := os.Getenv(EnvCache)
	if base == "" {
		user, err := os.UserCacheDir()
		if err != nil {
			return err
		}
		base = filepath.Join(user, "distgear")
	}
	base, err := filepath.Abs(base)
	if err != nil {
		return err
	}

	sum := sha256.Sum256([]byte(t.Root))
	t.Cache = filepath.Join(base, t.Version+"-"+hex.EncodeToString(sum[:4]))
	if err := os.MkdirAll(t.Cache, 0o750); err != nil {
		return err
	}

	t.PlainRoot = filepath.Join(t.Cache, "plain")
	if err := os.Symlink(t.Root, t.PlainRoot); err != nil && !errors.Is(err, os.ErrExist) {
		t.PlainRoot = t.Root // a system without links
	}
	return nil
}

// Platform returns what programs are built for, such as "linux/amd64".
func (t *Toolchain) Platform() string { return t.targetOS + "/" + t.Arch }

// IsCross reports whether programs are built for another platform than that of the go command.
func (t *Toolchain) IsCross() bool { return t.targetOS != t.hostOS || t.Arch != t.hostArch }

// Plain returns the user's ordinary go command, with a build cache of its own.
func (t *Toolchain) Plain(ctx context.Context, args ...string) *exec.Cmd {
	return t.command(ctx, t.PlainRoot, filepath.Join(t.Cache, "plain-cache"), args)
}

// Woven returns the go command that builds woven programs. Prepare must have succeeded.
func (t *Toolchain) Woven(ctx context.Context, args ...string) *exec.Cmd {
	return t.command(ctx, t.WovenRoot(), t.wovenCache(), args)
}

// WovenRoot returns the GOROOT of woven programs.
func (t *Toolchain) WovenRoot() string {
	return filepath.Join(t.compilerDir(), "go-"+t.Arch+"-"+libraryDigest()+t.stamps.library)
}

// compilerDir returns the folder of the woven compiler and of all that depends on it.
func (t *Toolchain) compilerDir() string {
	return filepath.Join(t.Cache, "woven-"+compilerDigest()+t.stamps.tools)
}

// wovenCache returns the build cache of the woven compiler. The go command tells compilers apart
// by their release only, so this one must never share a cache with another.
func (t *Toolchain) wovenCache() string { return filepath.Join(t.compilerDir(), "cache") }

func (t *Toolchain) command(ctx context.Context, root, cache string, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(t.Root, "bin", "go"), args...)
	cmd.Dir = t.dir
	cmd.Env = append(cmd.Environ(), "GOROOT="+root, "GOCACHE="+cache, "GOCACHEPROG=", "GOTOOLCHAIN=local", "GOOS="+t.targetOS, "GOARCH="+t.Arch)
	return cmd
}

// output runs cmd and returns its standard output, or an error that holds its standard error.
func output(cmd *exec.Cmd) ([]byte, error) {
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok && len(failed.Stderr) > 0 {
		return nil, errors.New(string(bytes.TrimSpace(failed.Stderr)))
	}
	return out, err
}
