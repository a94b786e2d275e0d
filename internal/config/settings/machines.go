package settings

// This file has the settings that let the other machines of a program run do more by themselves.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Machines holds those settings. A list is nil if it is not set.
type Machines struct {
	Common    []string // the folders that all machines mount
	Commands  []string // the programs whose child processes may run on any machine
	CAnywhere []string // the packages whose C may run in any process
}

// KeysOfMachines are also the names of the flags.
var KeysOfMachines = []string{"common", "commands", "c-anywhere"}

var variablesOfMachines = []string{"common", "commands", "c_anywhere"}

// List returns the list of one of KeysOfMachines.
func (m *Machines) List(key string) *[]string {
	return []*[]string{&m.Common, &m.Commands, &m.CAnywhere}[slices.Index(KeysOfMachines, key)]
}

// Add adds the entries in a text to the list of a key. Afterwards the list is set, even if it is empty.
func (m *Machines) Add(key, text string) error {
	entries := SplitList(text)
	if key == "common" {
		entries = SplitFolders(text)
	}

	list := append([]string{}, *m.List(key)...)
	for _, entry := range entries {
		entry = strings.Trim(entry, `"'`)
		if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(entry, "~/") {
			entry = home + entry[1:]
		}
		if err := checkEntry(key, entry); err != nil {
			return err
		}

		// A package may be written as the go command takes it.
		if key == "c-anywhere" {
			entry, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimSuffix(entry, "/"), "./"), "@")
		}
		if key == "c-anywhere" && entry == "." {
			entry = "main"
		}
		list = append(list, entry)
	}
	*m.List(key) = list
	return nil
}

// checkEntry refuses what takes a setting for a switch, a pattern or a command line. Such an entry would match nothing.
func checkEntry(key, entry string) error {
	isSwitch := slices.Contains([]string{"", "true", "false", "on", "off", "all", "always", "*", "...", "./..."}, strings.ToLower(entry))
	switch {
	case key == "common" && isSwitch:
		return fmt.Errorf("%q names no folder: want the path at which all machines mount one, such as /data", entry)
	case key == "commands" && (isSwitch || strings.HasPrefix(entry, "-") || strings.ContainsAny(entry, "*?{}|&<>$")):
		return fmt.Errorf("%q names no program: list each by its name or path, without arguments, such as ffmpeg, cwebp", entry)
	case key == "c-anywhere" && (isSwitch || strings.Contains(entry, "*") || strings.HasPrefix(entry, "C.")):
		return fmt.Errorf("%q names no package: list each by its import path, such as example.com/webp, or main", entry)
	}
	return nil
}

// Fill sets the lists that are not set.
func (m *Machines) Fill(from Machines) {
	for _, key := range KeysOfMachines {
		if list := m.List(key); *list == nil {
			*list = *from.List(key)
		}
	}
}

func (m *Machines) read(key string, n *yaml.Node) error {
	text, err := readValue(n, true)
	if err != nil {
		return err
	}
	return m.Add(key, text)
}

func (m *Machines) readVariables() error {
	var faults []error
	for i, key := range KeysOfMachines {
		name := envPrefix + strings.ToUpper(variablesOfMachines[i])
		if text := os.Getenv(name); text == "" {
			continue
		} else if err := m.Add(key, text); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", name, err))
		}
	}
	return errors.Join(faults...)
}

// warnOfCommonFolders warns of entries that cannot have their effect.
func (s *Settings) warnOfCommonFolders() {
	for _, folder := range s.Machines.Common {
		for _, local := range s.Local {
			if below, err := filepath.Rel(local, folder); err == nil && filepath.IsLocal(below) {
				s.warn("common has %s, which lies in the local folder %s and so is each machine's own: remove one of the two", folder, local)
			}
		}
	}
}
