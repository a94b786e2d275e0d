package build

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/bundle"
)

// Bundle builds each program among targets plain and woven, and writes it as a bundle with the
// Agent. The output is a file or a directory, as for `go build -o`; empty means a
// file in the working directory with the program's name.
func (b *Builder) Bundle(ctx context.Context, targets []string, output string, config bundle.Config) error {
	b.toolchain.WarnOfCgo(ctx, b.config.Stderr, b.config.Flags, targets)

	weaver := b
	if config.Copies != nil {
		var err error
		if weaver, err = b.withRoots(ctx, targets, NamesOf(settings.Copies(config.Copies.Sharing))); err != nil {
			return err
		}
	}
	if err := b.buildBoth(ctx, weaver.flagsWithoutDebugInfo(), targets); err != nil {
		return err
	}
	if err := b.approve(ctx); err != nil {
		return err
	}
	names, err := b.built(Plain, targets)
	if err != nil || output == os.DevNull {
		return err
	}

	info, err := os.Stat(b.resolve(output))
	intoDir := strings.HasSuffix(output, "/") || output != "" && err == nil && info.IsDir()
	if len(names) > 1 && !intoDir {
		return fmt.Errorf("there are several programs (%s): give -o a directory, such as bin/", strings.Join(names, ", "))
	}

	// A file without an agent still runs alone, and takes the distgear on its machine's PATH for a run.
	agent, err := b.agentPath(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		agent = os.DevNull
		_, _ = fmt.Fprintf(b.config.Stderr, "distgear: the built file can join a program run only where distgear is on the PATH, because %v\n", err)
	}

	for _, name := range names {
		path := output
		if intoDir || output == "" {
			path = filepath.Join(output, name)
		}
		config.Name = name
		if err := b.writeBundle(b.resolve(path), agent, config); err != nil {
			return err
		}
	}
	return nil
}

// buildBoth runs the plain and the woven build side by side. Both would report the program's
// errors, so the messages of the woven one are shown only if it alone fails.
func (b *Builder) buildBoth(ctx context.Context, wovenFlags, targets []string) error {
	overlay, err := b.writeOverlay()
	if err != nil {
		return err
	}
	if err := b.prepare(ctx, Woven); err != nil {
		return err
	}

	plain := b.buildCommand(ctx, Plain, append(slices.Clone(b.config.Flags), "-overlay="+overlay), targets)
	plain.Stdout, plain.Stderr = b.config.Stdout, b.config.Stderr
	var wovenMessages bytes.Buffer
	woven := b.buildCommand(ctx, Woven, wovenFlags, targets)
	woven.Stdout, woven.Stderr = &wovenMessages, &wovenMessages

	var plainErr, wovenErr error
	var builds sync.WaitGroup
	builds.Go(func() { plainErr = runGo(plain) })
	builds.Go(func() { wovenErr = runGo(woven) })
	builds.Wait()

	if plainErr != nil {
		return plainErr
	}
	if wovenErr != nil {
		_, _ = wovenMessages.WriteTo(b.config.Stderr)
	}
	return wovenErr
}

// writeOverlay writes the file for -overlay that adds the stub to the user's own overlay, if any.
func (b *Builder) writeOverlay() (string, error) {
	var overlay struct{ Replace map[string]string }
	if name := b.flag("overlay"); name != "" {
		data, err := os.ReadFile(b.resolve(name))
		if err == nil {
			err = json.Unmarshal(data, &overlay)
		}
		if err != nil {
			return "", fmt.Errorf("-overlay: %w", err)
		}
	}
	if overlay.Replace == nil {
		overlay.Replace = map[string]string{}
	}

	stubFile, overlayFile := filepath.Join(b.work.Name(), "stub.go"), filepath.Join(b.work.Name(), "overlay.json")
	path, source := plainStub(b.toolchain.PlainRoot)
	overlay.Replace[path] = stubFile
	data, _ := json.Marshal(overlay) // strings cannot fail
	return overlayFile, errors.Join(os.WriteFile(stubFile, source, 0o600), os.WriteFile(overlayFile, data, 0o600))
}

// writeBundle replaces the file at path in one step, even while it is running.
func (b *Builder) writeBundle(path, agent string, config bundle.Config) error {
	if err := checkReplaceable(path); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}

	partial := filepath.Join(filepath.Dir(path), ".distgear-"+rand.Text())
	file, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o777)
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, errors.Unwrap(err))
	}
	defer os.Remove(partial) //nolint:errcheck // it is gone unless a step has failed

	if err := errors.Join(b.writeParts(file, agent, config), file.Close()); err != nil {
		return err
	}
	return os.Rename(partial, path)
}

//nolint:errcheck // the files are only read
func (b *Builder) writeParts(w io.Writer, agentPath string, config bundle.Config) error {
	plain, err := os.Open(filepath.Join(b.outputDir(Plain), config.Name))
	if err != nil {
		return err
	}
	defer plain.Close()

	woven, err := os.Open(filepath.Join(b.outputDir(Woven), config.Name))
	if err != nil {
		return err
	}
	defer woven.Close()

	agent, err := os.Open(agentPath)
	if err != nil {
		return err
	}
	defer agent.Close()

	return bundle.Write(w, plain, woven, ship.LoadedPart(agent), config)
}

// checkReplaceable refuses to replace anything but an executable or an empty file, so that
// `-o main.go` does no harm.
func checkReplaceable(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("the output %s is a directory: give another name with -o", path)
	case !info.Mode().IsRegular() || info.Size() > 0 && !isCompiled(path):
		return fmt.Errorf("the output %s exists and is not a compiled program: give another name with -o", path)
	}
	return nil
}

// isCompiled reports whether a file is an executable of Linux, or of macOS, where `go build` writes
// one under the same name.
func isCompiled(path string) bool {
	const elf, machO = "\x7fELF", "\xcf\xfa\xed\xfe"

	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close() //nolint:errcheck // only read

	var start [4]byte
	_, err = io.ReadFull(file, start[:])
	return err == nil && (string(start[:]) == elf || string(start[:]) == machO)
}
