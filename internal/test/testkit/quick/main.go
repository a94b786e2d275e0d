// Command quick checks what a change can affect, in about three minutes. `make quick` runs it in
// the module's root.
//
// The change is what differs from -base, including files that git does not know yet. Without -base
// it is what is not committed, or else the last commit.
//
// The command runs gofmt on the changed files, and then vet and the tests of the changed packages.
// Their importers follow, the nearest first, until the time is up. The verdict names what is left.
//
// With -list it only prints those packages, in that order. .ci/run chooses its tests by that.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// batchSize is the number of importers in one call of go test. The time is looked at between calls,
// because an interrupted test would leave its processes and files behind.
const batchSize = 5

func main() {
	base := flag.String("base", "", "the `commit` that the change is based on")
	limit := flag.Duration("limit", 150*time.Second, "the `time` after which no further importers are started")
	onlyList := flag.Bool("list", false, "print the affected packages, and check nothing")
	flag.Parse()

	var err error
	if *onlyList {
		err = list(context.Background(), *base)
	} else {
		err = check(context.Background(), *base, *limit)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "── FAILED:", err)
		os.Exit(1)
	}
}

func list(ctx context.Context, base string) error {
	changed, err := changedFiles(ctx, base)
	if err != nil {
		return err
	}
	packages, err := listPackages(ctx)
	if err != nil {
		return err
	}

	direct, importers := affected(packages, changed)
	for _, name := range slices.Concat(direct, importers) {
		fmt.Println("./" + name)
	}
	return nil
}

func check(ctx context.Context, base string, limit time.Duration) error {
	began := time.Now()
	changed, err := changedFiles(ctx, base)
	if err != nil {
		return err
	}
	if err := checkFormat(ctx, changed); err != nil {
		return err
	}

	packages, err := listPackages(ctx)
	if err != nil {
		return err
	}
	direct, importers := affected(packages, changed)
	fmt.Printf("── changed files: %d; packages: %d, and %d that import them\n", len(changed), len(direct), len(importers))

	if err := test(ctx, ".", direct); err != nil {
		return err
	}
	if slices.ContainsFunc(changed, func(file string) bool { return strings.HasPrefix(file, "bench/") }) {
		if err := test(ctx, "bench", []string{"..."}); err != nil {
			return err
		}
	}
	for len(importers) > 0 && time.Since(began) < limit {
		n := min(batchSize, len(importers))
		if err := test(ctx, ".", importers[:n]); err != nil {
			return err
		}
		importers = importers[n:]
	}

	took := time.Since(began).Seconds()
	if len(importers) > 0 {
		fmt.Printf("── ok, %.0f s; NOT CHECKED, and left to the next `make quick`: %s\n", took, strings.Join(importers, " "))
	} else {
		fmt.Printf("── all ok, %.0f s\n", took)
	}
	return nil
}

func changedFiles(ctx context.Context, base string) ([]string, error) {
	if base == "" {
		if uncommitted, err := changedFiles(ctx, "HEAD"); err != nil || len(uncommitted) > 0 {
			return uncommitted, err
		}
		base = "HEAD~"
	}

	tracked, err := output(ctx, "git", "diff", "-z", "--name-only", "--no-renames", base, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := output(ctx, "git", "ls-files", "-z", "--others", "--exclude-standard")
	return strings.FieldsFunc(tracked+untracked, func(r rune) bool { return r == 0 }), err
}

func checkFormat(ctx context.Context, changed []string) error {
	sources := slices.DeleteFunc(slices.Clone(changed), func(file string) bool {
		_, err := os.Stat(file)
		return err != nil || !strings.HasSuffix(file, ".go")
	})
	if len(sources) == 0 {
		return nil
	}

	unformatted, err := output(ctx, "gofmt", append([]string{"-l", "-s", "--"}, sources...)...)
	if err == nil && unformatted != "" {
		err = fmt.Errorf("gofmt -s would change:\n%s", unformatted)
	}
	return err
}

func listPackages(ctx context.Context) (map[string]pkg, error) {
	text, err := output(ctx, "go", "list", "-e", "-json=Module,ImportPath,Imports,TestImports,XTestImports,TestGoFiles,XTestGoFiles", "./...")
	if err != nil {
		return nil, err
	}

	packages := map[string]pkg{}
	for decoder := json.NewDecoder(strings.NewReader(text)); decoder.More(); {
		var listed struct {
			Module                             struct{ Path string }
			ImportPath                         string
			Imports, TestImports, XTestImports []string
			TestGoFiles, XTestGoFiles          []string
		}
		if err := decoder.Decode(&listed); err != nil {
			return nil, err
		}

		folders := func(paths ...string) (inModule []string) {
			for _, importPath := range paths {
				if rest, ok := strings.CutPrefix(importPath, listed.Module.Path); ok {
					inModule = append(inModule, path.Clean("."+rest))
				}
			}
			return inModule
		}
		dir := folders(listed.ImportPath)[0]
		p := pkg{imports: folders(listed.Imports...), testImports: folders(slices.Concat(listed.TestImports, listed.XTestImports)...)}

		for _, name := range slices.Concat(listed.TestGoFiles, listed.XTestGoFiles) {
			source, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			p.testText += string(source)
		}
		packages[dir] = p
	}
	return packages, nil
}

// test runs vet and the tests of packages of a module. Go's cache answers for those that have not
// changed since they last passed.
func test(ctx context.Context, module string, packages []string) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-C", module, "-vet=all", "-p=4") // most tests wait more than they compute
	for _, name := range packages {
		cmd.Args = append(cmd.Args, "./"+name)
	}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	return nil
}

func output(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = os.Stderr
	text, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", program, err)
	}
	return string(text), nil
}
