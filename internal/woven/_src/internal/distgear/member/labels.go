package member

// This file knows what the processes are called. A member announces its label with its features, which
// every process gets that has joined by then. One that joins later gets the labels with its greeting.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// A roster has the other processes of a run. In a copy it has only its own label.
type roster struct {
	ready []uint32 // those that are ready for goroutines, each once, and never this process

	// labels has the protocol.Label of each process, by number. It keeps those of processes that are gone,
	// since a message may name them.
	labels map[uint32]string

	capacities map[uint32]int64 // the protocol.EnvCapacity of each process, until it is gone

	farewells []uint32 // at home: the members that are exiting because they were asked to
}

var peers = roster{labels: map[uint32]string{}, capacities: map[uint32]int64{}}

func ownLabel() string { return runtime.DGSetting(protocol.EnvLabel) }

func ownCapacity() int64 { return int64(runtime.DGNumberSetting(protocol.EnvCapacity)) }

func (p *roster) labelOf(process uint32) string { return p.labels[process] }

// describeProcess returns "process 3 (NAME on HOST)", for messages.
func describeProcess(process uint32) string {
	return protocol.DescribeProcess(process, peers.labels[process])
}

// listMembers describes the first few of some members. It returns "" if all are called as home is.
func (p *roster) listMembers(members []uint32, describe func(uint32) string) (list string) {
	const mostListed = 8

	differ := false
	for i, process := range members {
		differ = differ || p.labels[process] != p.labels[self]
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

func (p *roster) encodeLabels(w *protocol.Writer) {
	w.Uint(uint64(len(p.labels)))
	for process, label := range p.labels {
		w.Uint(uint64(process))
		w.Text(label)
		w.Uint(uint64(p.capacities[process]))
	}
}

func (p *roster) decodeLabels(r *protocol.Reader) {
	for range r.Uint() {
		process := uint32(r.Uint())
		p.labels[process] = r.Text()
		if capacity := int64(r.Uint()); capacity > 0 {
			p.capacities[process] = capacity
		}
	}
}
