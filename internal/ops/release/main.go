// Release writes the archives of the current commit and their checksums. Run it in the root of the
// repository:
//
//	go run ./internal/ops/release [-o dist] [-draft] [linux/amd64 …]
//
// The same commit, tags and release of Go give the same bytes, in any folder and at any time.
//
// The tests with the build tag "release" check what users install: the archives, go install, the
// files in deploy, and an upgrade. The step "ship" of .ci/run installs their tools and runs them.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
)

const allTargets = "darwin/amd64 darwin/arm64 linux/amd64 linux/arm64 windows/amd64 windows/arm64"

// fixedSettings replaces those of the user's settings that would change a program's bytes.
const fixedSettings = "CGO_ENABLED=0 GOFLAGS=-trimpath GOWORK=off GOAMD64=v1 GOARM64=v8.0 GOFIPS140=off GOEXPERIMENT="

type release struct {
	source string // folder of the repository
	out    string
	draft  bool

	version string
	date    time.Time // of the commit
}

func main() {
	r := release{source: "."}
	flag.StringVar(&r.out, "o", "dist", "`directory` for the archives")
	flag.BoolVar(&r.draft, "draft", false, "build the working tree with your settings of Go: quick, but not reproducible elsewhere")
	flag.Parse()

	targets := flag.Args()
	if len(targets) == 0 {
		targets = strings.Fields(allTargets)
	}

	log.SetFlags(0)
	if err := r.write(context.Background(), targets); err != nil {
		log.Fatal("release: ", err)
	}
}

// write writes an archive for each target, and SHA256SUMS.
func (r *release) write(ctx context.Context, targets []string) error {
	for _, target := range targets {
		if !slices.Contains(strings.Fields(allTargets), target) {
			return fmt.Errorf("no target %q; there are: %s", target, allTargets)
		}
	}
	if err := r.readCommit(ctx); err != nil {
		return err
	}

	work, err := os.MkdirTemp("", "distgear-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work) //nolint:errcheck // the archives do not depend on it

	// A clone has no ignored files that could be embedded, and no converted line ends.
	if !r.draft {
		clone := filepath.Join(work, "source")
		if _, err := output(ctx, r.source, nil, "git", "clone", "--config", "core.autocrlf=false", ".", clone); err != nil {
			return err
		}
		r.source = clone
	}

	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	var sums []byte
	for _, target := range targets {
		archive, err := r.buildArchive(ctx, target, work)
		if err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}

		path := filepath.Join(r.out, archive.name)
		if err := os.WriteFile(path, archive.data, archive.mode); err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(archive.data), archive.name)
		fmt.Println(path)
	}
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums, 0o644)
}

// readCommit sets the version and the date. Only a tagged commit has a version without a suffix.
func (r *release) readCommit(ctx context.Context) error {
	head, headErr := output(ctx, r.source, nil, "git", "log", "-1", "--no-show-signature", "--format=%H %cI")
	tags, tagsErr := output(ctx, r.source, nil, "git", "tag", "--points-at", "HEAD", "v[0-9]*")
	changes, changesErr := output(ctx, r.source, nil, "git", "status", "--porcelain", "--untracked-files=no")
	if err := errors.Join(headErr, tagsErr, changesErr); err != nil {
		return err
	}

	commit, date, _ := strings.Cut(head, " ")
	switch {
	case r.draft:
		r.version = distgear.Version + "-draft"
	case changes != "":
		return fmt.Errorf("commit these changes first, or use -draft:\n%s", changes)
	case tags == "":
		r.version = distgear.Version + "-" + commit[:12]
	case slices.Contains(strings.Fields(tags), "v"+distgear.Version):
		r.version = distgear.Version
	default:
		return fmt.Errorf("the commit is tagged %s, but distgear.Version is %s: change one of them", tags, distgear.Version)
	}
	return r.date.UnmarshalText([]byte(date))
}

// buildArchive builds the program for a target in the folder work, and packs it.
func (r *release) buildArchive(ctx context.Context, target, work string) (file, error) {
	system, arch, _ := strings.Cut(target, "/")
	env := []string{"GOOS=" + system, "GOARCH=" + arch}
	if !r.draft {
		env = append(env, strings.Fields(fixedSettings)...)
	}
	program, pack := "distgear", packTar
	if system == "windows" {
		program, pack = "distgear.exe", packZip
	}

	built := filepath.Join(work, program)
	if _, err := output(ctx, r.source, env, "go", "build", "-ldflags=-s", "-o", built, "./cmd/distgear"); err != nil {
		return file{}, err
	}
	binary, binaryErr := os.ReadFile(built)
	documents, documentsErr := readDocuments(ctx, r.source)
	licences, licencesErr := readLicences(ctx, r.source, env)
	if err := errors.Join(binaryErr, documentsErr, licencesErr); err != nil {
		return file{}, err
	}

	files := slices.Concat([]file{{program, 0o755, binary}}, documents, licences)
	return pack(fmt.Sprintf("distgear_%s_%s_%s", r.version, system, arch), files, r.date.UTC())
}

// output runs a command with further variables, and returns its trimmed standard output.
func output(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(cmd.Environ(), env...)

	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}
