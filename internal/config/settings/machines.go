package settings

// This file has the settings that let the other machines of a program run do more by themselves.

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// Machines holds those settings. A list is nil if it is not set.
type Machines struct {
	Common    []string // the directories that all machines mount
	Commands  []string // the programs whose child processes may run on any machine
	CAnywhere []string // the packages whose C may run in any process
}

// Their kinds refuse what takes a setting for a switch, a pattern or a command line. Such an entry would match nothing.
var (
	commonDirectories = listOfEntries(splitDirectories, parseCommonDirectory)
	commands          = listOfEntries(SplitList, parseCommand)
	cgoPackages       = listOfEntries(SplitList, parseCgoPackage)
)

// listOfEntries returns a kind of list whose entries may have quotes and a leading ~, as in a shell.
func listOfEntries(split func(string) []string, parseEntry func(string) (string, error)) kind[[]string] {
	return listOf(func(text string) ([]string, error) {
		list := []string{}
		for _, entry := range split(text) {
			entry = strings.Trim(entry, `"'`)
			if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(entry, "~/") {
				entry = home + entry[1:]
			}

			entry, err := parseEntry(entry)
			if err != nil {
				return nil, err
			}
			list = append(list, entry)
		}
		return list, nil
	})
}

func looksLikeSwitch(entry string) bool {
	return slices.Contains([]string{"", "true", "false", "on", "off", "all", "always", "*", "...", "./..."}, strings.ToLower(entry))
}

func parseCommonDirectory(entry string) (string, error) {
	if looksLikeSwitch(entry) {
		return "", fmt.Errorf("%q names no directory: want the path at which all machines mount one, such as /data", entry)
	}
	return entry, nil
}

func parseCommand(entry string) (string, error) {
	if looksLikeSwitch(entry) || strings.HasPrefix(entry, "-") || strings.ContainsAny(entry, "*?{}|&<>$") {
		return "", fmt.Errorf("%q names no program: list each by its name or path, without arguments, such as ffmpeg, cwebp", entry)
	}
	return entry, nil
}

// parseCgoPackage also accepts a package as the go command takes it, such as ./codec/ or example.com/webp@v1.2.0.
func parseCgoPackage(entry string) (string, error) {
	if looksLikeSwitch(entry) || strings.Contains(entry, "*") || strings.HasPrefix(entry, "C.") {
		return "", fmt.Errorf("%q names no package: list each by its import path, such as example.com/webp, or main", entry)
	}

	entry, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimSuffix(entry, "/"), "./"), "@")
	if entry == "." {
		return "main", nil
	}
	return entry, nil
}
