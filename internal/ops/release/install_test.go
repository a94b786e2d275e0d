//go:build linux

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

const module = "github.com/distgear/distgear"

// TestInstall installs from a module's zip, which leaves out nested modules, links and vendor
// folders, and refuses some file names.
func TestInstall(t *testing.T) {
	testkit.InStep(t, "ship", "it needs Git")
	t.Parallel()

	// The build cache knows a package by its directory, which has the version in its name.
	const version = "v0.0.0-test"
	proxy := publish(t, version)

	// In a module cache of its own, all dependencies would be compiled again.
	cache := run(t, root, nil, "go", "env", "GOMODCACHE")
	removeVersion := func() {
		downloads, _ := filepath.Glob(filepath.Join(cache, "cache/download", module, "@v", version+".*"))
		for _, path := range append(downloads, filepath.Join(cache, module+"@"+version)) {
			must(t, os.RemoveAll(path))
		}
	}
	removeVersion() // an interrupted run may have left it
	t.Cleanup(removeVersion)

	bin := t.TempDir()
	run(t, root, nil, "go", "mod", "download")
	env := []string{"GOBIN=" + bin, "GOSUMDB=off", "GONOPROXY=none", "GOPROXY=" + proxy + ",file://" + cache + "/cache/download"}
	env = append(env, "GODEBUG=goindex=0") // the index assumes that the files of a version never change
	run(t, bin, env, "go", "install", "-modcacherw", module+"/cmd/distgear@latest")

	program := filepath.Join(bin, "distgear")
	if got := run(t, bin, nil, program, "version", "--json"); !strings.Contains(got, `"build":"`+version+`"`) {
		t.Errorf("installed %s, but it says %s", version, got)
	}

	binary := readFile(t, program)
	embedded := run(t, root, nil, "go", "list", "-deps", "-f", "{{if and .Module .Module.Main}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}\n{{end}}{{end}}", "./cmd/distgear")
	for path := range strings.SplitSeq(embedded, "\n") {
		if !bytes.Contains(binary, readFile(t, path)) {
			t.Errorf("the installed program lacks %s", path)
		}
	}

	checkGoGet(t, env)
}

// checkGoGet runs the README's `go get` in a new module. go.sum must then have all that the library's
// packages need, also those with more dependencies than the root package.
func checkGoGet(t *testing.T, env []string) {
	t.Helper()
	command := regexp.MustCompile(`(?m)^go get (\S+)`).FindSubmatch(readFile(t, filepath.Join(root, "README.md")))
	if command == nil {
		t.Fatal("the README has no go get")
	}

	dir := t.TempDir()
	run(t, dir, env, "go", "mod", "init", "example.com/app")
	run(t, dir, env, "go", "get", "-modcacherw", string(command[1]))
	run(t, dir, env, "go", "list", "-deps", module+"/executor", module+"/gateway", module+"/geartest", module+"/tracing", module+"/metrics/collector")
}

// publish returns the URL of a file proxy that has the working tree as a version. As at a public
// proxy, the go command makes the zip from a tag.
func publish(t *testing.T, version string) string {
	repository, cache := t.TempDir(), t.TempDir()
	git(t, repository, "init", "--bare")
	for _, command := range []string{"add .", "commit -m Release", "tag " + version} {
		git(t, root, append([]string{"--git-dir", repository, "--work-tree", "."}, strings.Fields(command)...)...)
	}

	env := []string{
		"GOMODCACHE=" + cache, "GOPROXY=direct", "GOSUMDB=off", "GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_GLOBAL=/dev/null",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
	}
	run(t, cache, env, "go", "mod", "download", "-modcacherw", module+"@"+version)
	return "file://" + cache + "/cache/download"
}
