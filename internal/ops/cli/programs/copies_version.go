package programs

// This file finds the version by which operators know the build of a copy.

import (
	"debug/buildinfo"
	"io"
	"runtime/debug"
)

// commitDigits is the length of a commit's hash in Go's pseudo-versions.
const commitDigits = 12

// readVersion returns "" if Go has recorded none in an executable.
func readVersion(executable io.ReaderAt) string {
	info, err := buildinfo.Read(executable)
	if err != nil {
		return ""
	}
	return versionOf(info)
}

// versionOf returns the version of the main module, or else its commit.
func versionOf(info *debug.BuildInfo) string {
	if version := info.Main.Version; version != "" && version != "(devel)" {
		return version
	}

	var commit, mark string
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			commit = s.Value[:min(len(s.Value), commitDigits)]
		} else if s.Key == "vcs.modified" && s.Value == "true" {
			mark = "+dirty"
		}
	}
	return commit + mark
}
