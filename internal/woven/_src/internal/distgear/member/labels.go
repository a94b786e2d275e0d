package member

// This file knows what the processes are called. A member announces its label with its features, which
// every process gets that has joined by then. One that joins later gets the labels with its greeting.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// labels has the protocol.Label of each process, by number. It keeps those of processes that are gone,
// since a message may name them.
var labels = map[uint32]string{}

func ownLabel() string { return runtime.DGSetting(protocol.EnvLabel) }

func labelOf(process uint32) string { return labels[process] }

// describeProcess returns "process 3 (NAME on HOST)", for messages.
func describeProcess(process uint32) string {
	return protocol.DescribeProcess(process, labels[process])
}

// listMembers describes the first few of some members. It returns "" if all are called as home is.
func listMembers(members []uint32, describe func(uint32) string) (list string) {
	const mostListed = 8

	differ := false
	for i, process := range members {
		differ = differ || labels[process] != labels[self]
		if i < mostListed {
			list += ", " + describe(process)
		}
	}

	if !differ {
		return ""
	}
	if len(members) > mostListed {
		list += " and " + lite.Decimal(len(members)-mostListed) + " more"
	}
	return list[len(", "):]
}

func encodeLabels(w *protocol.Writer) {
	w.Uint(uint64(len(labels)))
	for process, label := range labels {
		w.Uint(uint64(process))
		w.Text(label)
	}
}

func decodeLabels(r *protocol.Reader) {
	for range r.Uint() {
		process := uint32(r.Uint())
		labels[process] = r.Text()
	}
}
