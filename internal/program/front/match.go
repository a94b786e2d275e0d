package front

// This file finds the listener of one server that stands for a listener of another.

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// findCounterpart returns the index in ours of the listener that corresponds to theirs[i], or -1. Both lists are in the
// order in which the servers have opened them.
//
// Copies on different machines have the same ports, whatever their builds. Copies on one machine cannot, but their code
// has mostly the same names. In doubt there is no counterpart: a client of the public port must not reach another.
func findCounterpart(theirs []protocol.Listener, i int, ours []protocol.Listener) int {
	k := findAlike(theirs, i, ours)
	if k < 0 || theirs[i].IsUnix || haveSamePort(theirs[i], ours[k]) {
		return k
	}

	// What follows doubts a match by names, since a new build may give a function's name to another listener.
	sharesPort := func(l protocol.Listener) bool { return len(selectAlike(ours, l, haveSamePort)) > 0 }
	if slices.ContainsFunc(theirs, sharesPort) && !hasAnyPort(theirs[i]) {
		return -1 // the copies are given the same ports
	}
	if len(theirs)+len(ours) > 2 && isOfLoopback(theirs[i]) != isOfLoopback(ours[k]) {
		return -1
	}
	return k
}

// findAlike is findCounterpart without its doubts.
func findAlike(theirs []protocol.Listener, i int, ours []protocol.Listener) int {
	wanted := theirs[i]
	if same := selectAlike(ours, wanted, haveSameAddress); len(same) > 0 {
		return same[0] // if several share a port, the kernel would choose any of them too
	}

	for _, isAlike := range []func(a, b protocol.Listener) bool{haveSamePort, haveSameFunctions, haveSameKind} {
		a, b := selectAlike(theirs, wanted, isAlike), selectAlike(ours, wanted, isAlike)
		if len(a) != len(b) {
			continue
		}
		if len(a) == 1 {
			return b[0]
		}

		// Several listeners are matched by their order, but only if the same functions have opened them all, as in a loop.
		isOther := func(list []protocol.Listener) func(int) bool {
			return func(k int) bool { return !haveSameFunctions(list[k], wanted) }
		}
		if len(a) > 1 && !slices.ContainsFunc(a, isOther(theirs)) && !slices.ContainsFunc(b, isOther(ours)) {
			return sortAsConfigured(ours, b)[slices.Index(sortAsConfigured(theirs, a), i)]
		}
	}
	return -1
}

// selectAlike returns the indexes of the listeners that are like one. It leaves out those that a standby has not opened
// yet, unless they are all.
func selectAlike(list []protocol.Listener, to protocol.Listener, isAlike func(a, b protocol.Listener) bool) []int {
	var early, late []int
	for i, l := range list {
		switch {
		case l.IsUnix != to.IsUnix || !isAlike(l, to):
		case l.IsLate && !to.IsLate:
			late = append(late, i)
		default:
			early = append(early, i)
		}
	}

	if len(early) == 0 {
		return late
	}
	return early
}

// sortAsConfigured sorts the indexes of listeners from the same functions. Those of several goroutines were opened in
// any order, so their ports have to tell.
func sortAsConfigured(list []protocol.Listener, indexes []int) []int {
	if slices.ContainsFunc(indexes, func(i int) bool { return list[i].Goroutine != list[indexes[0]].Goroutine }) {
		slices.SortFunc(indexes, func(a, b int) int {
			return cmp.Or(cmp.Compare(portOf(list[a]), portOf(list[b])), cmp.Compare(list[a].Address, list[b].Address))
		})
	}
	return indexes
}

func haveSameAddress(a, b protocol.Listener) bool   { return a.Address == b.Address }
func haveSamePort(a, b protocol.Listener) bool      { return !a.IsUnix && portOf(a) == portOf(b) }
func haveSameFunctions(a, b protocol.Listener) bool { return a.Functions == b.Functions }
func haveSameKind(_, _ protocol.Listener) bool      { return true }

func portOf(l protocol.Listener) uint16 {
	address, _ := netip.ParseAddrPort(l.Address) // a path has the port 0
	return address.Port()
}

// hasAnyPort reports whether the program has left the choice of the port to the kernel.
func hasAnyPort(l protocol.Listener) bool { return strings.Contains(l.Requested, ":0 ") }

func isOfLoopback(l protocol.Listener) bool {
	address, _ := netip.ParseAddrPort(l.Address) // the caller has a listener of TCP
	return address.Addr().IsLoopback()
}
