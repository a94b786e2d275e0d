package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// readDocuments returns the files of the repository that every archive has.
func readDocuments(ctx context.Context, source string) ([]file, error) {
	names, err := output(ctx, source, nil, "git", "ls-files", "-z", "LICENSE", "README.md", "CHANGELOG.md", "SECURITY.md", "docs", "deploy", ":!*.go")
	if err != nil {
		return nil, err
	}

	var files []file
	for name := range strings.SplitSeq(strings.TrimSuffix(names, "\x00"), "\x00") {
		data, err := os.ReadFile(filepath.Join(source, name))
		if err != nil {
			return nil, err
		}
		files = append(files, file{name, 0o644, data})
	}
	return files, nil
}

// readLicences returns the licences and notices of Go and of all that is linked or embedded.
// A module without a licence is an error.
func readLicences(ctx context.Context, source string, env []string) ([]file, error) {
	const format = "{{with .Module}}{{.Path}}\t{{.Dir}}\t{{$.ImportPath}}{{range $.EmbedFiles}}\t{{$.ImportPath}}/{{.}}{{end}}" +
		"{{else}}go\t{{.Root}}\tgo{{end}}"
	packages, err := output(ctx, source, env, "go", "list", "-deps", "-f", format, "./cmd/distgear")
	if err != nil {
		return nil, err
	}

	found := map[string]string{} // by name in the archive: the path
	for line := range strings.SplitSeq(packages, "\n") {
		fields := strings.Split(line, "\t")
		module, moduleDir := fields[0], fields[1]
		if len(licenceNames(moduleDir)) == 0 {
			return nil, fmt.Errorf("%s has no licence in %s", module, moduleDir)
		}

		// Any folder on the way up to the module's root may have terms of its own.
		for _, part := range fields[2:] {
			for ; strings.HasPrefix(part, module); part = path.Dir(part) {
				dir := filepath.Join(moduleDir, strings.TrimPrefix(part, module))
				for _, name := range licenceNames(dir) {
					found[path.Join("licenses", part, name)] = filepath.Join(dir, name)
				}
			}
		}
	}

	var files []file
	for _, name := range slices.Sorted(maps.Keys(found)) {
		data, err := os.ReadFile(found[name])
		if err != nil {
			return nil, err
		}
		files = append(files, file{name, 0o644, data})
	}
	return files, nil
}

// licenceNames lists the licences and notices in dir; there are none if dir is not a folder.
func licenceNames(dir string) []string {
	entries, _ := os.ReadDir(dir)
	var names []string
	for _, entry := range entries {
		for _, prefix := range []string{"LICEN", "COPYING", "NOTICE", "PATENTS"} {
			if name := entry.Name(); strings.HasPrefix(strings.ToUpper(name), prefix) && !entry.IsDir() && path.Ext(name) != ".go" {
				names = append(names, name)
			}
		}
	}
	return names
}
