package build

// This file obtains the distgear command for another platform. It must be of this very version, since it starts
// programs whose runtime comes from this executable.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/toolchain"
)

// keptAgents is the number of cross-built agents that stay in the cache. Each has tens of megabytes.
const keptAgents = 6

// Agent returns the distgear command for the builder's target: this executable if that is native.
//
// Otherwise it is the file distgear-linux-ARCH beside this executable, if there is one, or is built
// from this executable's source and kept in the cache. That takes minutes, and Agent says so on
// Stderr. If the file or the source is of another version, the error says what to do.
func (b *Builder) Agent(ctx context.Context) (*ship.File, error) {
	path, err := b.agentPath(ctx)
	if err != nil {
		return nil, err
	}
	return ship.ReadAgentAt(path)
}

func (b *Builder) agentPath(ctx context.Context) (path string, err error) {
	if runtime.GOOS == "linux" && runtime.GOARCH == b.toolchain.Arch {
		return "/proc/self/exe", nil
	}

	self, err := ownOrigin()
	if err == nil {
		path, err = b.crossAgent(ctx, self)
	}
	if err != nil {
		return "", fmt.Errorf("there is no distgear of this version for linux/%s: %w", b.toolchain.Arch, err)
	}
	return path, nil
}

// crossAgent returns the path of an agent that has the same source as self.
func (b *Builder) crossAgent(ctx context.Context, self origin) (string, error) {
	arch := b.toolchain.Arch
	if _, err := os.Stat(self.companion(arch)); err == nil {
		return self.companion(arch), self.checkCompanion(arch)
	}

	hash, err := hashFile(self.executable)
	if err != nil {
		return "", err
	}
	cached := filepath.Join(b.toolchain.Cache, "agents", fmt.Sprintf("%s-%.12x", arch, hash))
	if now := time.Now(); os.Chtimes(cached, now, now) == nil {
		return cached, nil
	}

	// Builders that meet here each build the agent, and each rename leaves a whole file.
	built := filepath.Join(b.work.Name(), "agent")
	if err := b.buildAgent(ctx, self, built); err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(cached), 0o750); err != nil {
		return "", err
	}
	keepNewest(filepath.Dir(cached), keptAgents-1)
	return cached, os.Rename(built, cached)
}

func (b *Builder) buildAgent(ctx context.Context, self origin, path string) (err error) {
	source := self.clone
	if source == "" {
		if source, err = self.download(ctx, b.ownGo(b.toolchain, string(filepath.Separator)), b.toolchain.Arch); err != nil {
			return err
		}
	}

	// DistGear may need a later release of Go than the user's program does.
	tools, err := toolchain.FindFor(ctx, source, b.toolchain.Arch)
	if err != nil {
		return err
	}
	goCommand := b.ownGo(tools, source)
	if err := self.checkClone(ctx, goCommand); err != nil {
		return err
	}

	_, _ = fmt.Fprintf(b.config.Stderr, "distgear: building distgear for %s; this happens once and takes a few minutes\n", tools.Platform())
	if _, err := goCommand(ctx, "build", "-gcflags=all=-dwarf=false", "-ldflags=-s -w", "-o", path, commandPath); err != nil {
		return err
	}
	return self.checkClone(ctx, goCommand) // it may have changed during the build
}

// A goRunner runs the go command and returns its output. An error has the command's messages.
type goRunner func(ctx context.Context, args ...string) ([]byte, error)

// ownGo returns the go command for DistGear's own source, apart from the user's module and flags.
func (b *Builder) ownGo(tools *toolchain.Toolchain, dir string) goRunner {
	return func(ctx context.Context, args ...string) ([]byte, error) {
		cmd := tools.Plain(ctx, args...)
		cmd.Dir = dir
		cmd.Env = append(cmd.Env, "GOFLAGS=-buildvcs=false", "GOWORK=off", "GO111MODULE=on", "PWD="+dir, "GOTMPDIR="+b.work.Name())
		cmd.Env = append(cmd.Env, toolchain.PortableEnv()...)
		endWithParent(cmd)

		output, err := cmd.Output()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
			err = errors.New(strings.TrimSpace(string(exit.Stderr)))
		}
		return output, err
	}
}

func hashFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // only read

	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return hash.Sum(nil), err
}

// keepNewest removes all but the n newest files of dir. Failures cost only disk space.
func keepNewest(dir string, n int) {
	var files []os.FileInfo
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil {
			files = append(files, info)
		}
	}

	slices.SortFunc(files, func(a, b os.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	for _, file := range files[min(n, len(files)):] {
		_ = os.Remove(filepath.Join(dir, file.Name()))
	}
}
