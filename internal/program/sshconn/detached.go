package sshconn

// This file keeps a connection, and those to its jump hosts, from depending on another session of the user.

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
)

// maxJumps ends a loop in the user's configuration.
const maxJumps = 8

// ownLoginOptions make one ssh sign in by itself. It uses no shared connection, and no agent but that of its environment.
func ownLoginOptions() []string {
	return []string{"-o", "ControlPath=none", "-o", "IdentityAgent=SSH_AUTH_SOCK"}
}

// detachedOptions returns the options for Config.IsDetached.
func detachedOptions(ctx context.Context, host string) []string {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout) // the configuration may run commands and look up names
	defer cancel()
	return append(ownLoginOptions(), proxyOptions(ctx, destination(host), maxJumps)...)
}

// sshCommand matches the start of a ProxyCommand that is a plain call of ssh.
var sshCommand = regexp.MustCompile(`^([\w./~-]*/)?ssh\s`)

// proxyOptions returns the options that make each ssh on the way to a host sign in by itself. target has the arguments
// that name the host.
//
// OpenSSH turns ProxyJump into a ProxyCommand that lacks the -o options, so this function writes that command instead.
// OpenSSH does pass on -F. But a generated file would replace the one that a wrapper on the PATH names.
func proxyOptions(ctx context.Context, target []string, jumpsLeft int) []string {
	if jumpsLeft == 0 {
		return nil
	}
	settings := readSettings(ctx, target)
	options := slices.Concat(sshOptions(), ownLoginOptions())

	command := settings["proxycommand"]
	if call := sshCommand.FindString(command); call != "" {
		return []string{"-o", "ProxyCommand=" + call + proxyWords(options) + " " + command[len(call):]}
	}

	jumps := settings["proxyjump"]
	if jumps == "" || jumps == "none" {
		return nil
	}
	name := cmp.Or(settings["host"], target[len(target)-1]) // older releases do not print it
	jumps = strings.NewReplacer("%%", "%", "%h", settings["hostname"], "%n", name, "%p", settings["port"], "%r", settings["user"]).Replace(jumps)

	// The last jump host is reached over the earlier ones. Only the first has the way that its own settings name.
	comma := strings.LastIndexByte(jumps, ',')
	last := destination(jumps[comma+1:])
	way := last
	if comma >= 0 {
		way = append([]string{"-J", jumps[:comma]}, last...)
	}
	options = append(options, proxyOptions(ctx, way, jumpsLeft-1)...)
	return []string{"-o", "ProxyCommand=ssh " + proxyWords(options) + " -W '[%h]:%p' " + proxyWords(last)}
}

// proxyWords returns arguments as part of a ProxyCommand, in which ssh expands % before the user's shell reads it.
// Unlike Quote, it adds no backslash, which fish would take for an escape once the result is quoted again.
func proxyWords(arguments []string) string {
	escape := strings.NewReplacer("%", "%%", "'", `'"'"'`)
	words := make([]string, len(arguments))
	for i, word := range arguments {
		if words[i] = word; !plainWord.MatchString(word) {
			words[i] = "'" + escape.Replace(word) + "'"
		}
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w@:=./-]+$`)
