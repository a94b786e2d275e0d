package member

// This file agrees on the features of the processors that a run uses: those that home and all the
// members that it waits for have.
//
// It runs before any package is initialised, this one included. Each member sends its features and
// its label in a commit, and home puts the result at the start of every greeting. Until then both sides
// only look at what arrives, and leave it in the inbox for Join.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
	_ "unsafe" // for linkname
)

var runFeatures runtime.DGFeatures

//go:linkname agreeHook runtime.dgAgreeOnFeatures
var agreeHook = agreeOnFeatures

func agreeOnFeatures(fd int32) {
	link.fd, link.inbox.Memory = fd, &blocks
	runtime.DGUseLink(fd)
	lazyArrays.open()
	runFeatures = runtime.DGOwnFeatures()
	runtime.DGHasOneActive = runtime.DGSetting(protocol.EnvActive) == protocol.ActiveOne
	runtime.DGIsCopy = runtime.DGSetting(protocol.EnvRoots) != "" || runtime.DGHasOneActive
	runtime.DGOwnsShutdown = runtime.DGIsCopy && runtime.DGSetting(protocol.EnvShutdown) == protocol.ShutdownOwn
	if runtime.DGIsCopy {
		return // copies come and go, so there is no set of machines to agree
	}

	var ahead lookAhead
	if welcome := ahead.next(); welcome == nil {
		return
	} else if welcome.Process == protocol.Home {
		collectFeatures(&ahead)
	} else {
		adoptFeatures(&ahead, welcome.Process)
	}
	runtime.DGUseOnly(runFeatures)
}

func collectFeatures(ahead *lookAhead) {
	var arrived []uint32
	for len(arrived) < runtime.DGNumberSetting(protocol.EnvMembers) {
		m := ahead.next()
		if m == nil {
			return
		}
		if isFeatures(m) && runtime.DGCanHideFeatures {
			runFeatures &= runtime.DGFeatures(protocol.ParseIntroduction(m.Body).Features)
		}
		if (isFeatures(m) || m.Kind == protocol.Left) && !lite.Contains(arrived, m.Process) {
			arrived = append(arrived, m.Process)
		}
	}
}

func adoptFeatures(ahead *lookAhead, process uint32) {
	own := runFeatures
	introduction := protocol.Introduction{Features: uint64(own), Label: ownLabel(), Capacity: ownCapacity()}
	runtime.DGWriteLink(introduction.Frame()) // the socket is empty, so it fits

	greeting := ahead.next()
	if greeting == nil {
		return
	}
	if greeting.Kind == protocol.Leave {
		runtime.DGExit(0)
	}
	r := protocol.Reader{Rest: greeting.Body}
	runFeatures = runtime.DGFeatures(r.Uint())

	if lacking := runFeatures &^ own; lacking != 0 {
		advice := "start home with GODEBUG=" + listFeatures(lacking, "cpu.", "=off", ",")
		if runtime.DGCanHideFeatures {
			advice = "let home wait for this machine, or " + advice
		}
		refuseRun(process, "its processor lacks "+listFeatures(lacking, "", "", ", ")+", which the run uses; "+advice)
	}
	if surplus := own &^ runFeatures; surplus != 0 && !runtime.DGCanHideFeatures {
		refuseRun(process, "its processor has "+listFeatures(surplus, "", "", ", ")+", and home's has not; use machines of one kind")
	}
}

// isFeatures reports whether a message has features, the only thing that the hub passes to all unread.
func isFeatures(m *protocol.Message) bool { return m.Kind == protocol.Commit }

// noteIntroduction handles the commit with a member's features, or its obituary.
func (p *roster) noteIntroduction(m *protocol.Message) {
	member := protocol.ParseIntroduction(m.Body)
	p.labels[m.Process], p.capacities[m.Process] = member.Label, member.Capacity
	if member.Shortage != protocol.NoShortage && atHome {
		losses.noteShortage(m.Process, member)
	}
}

func listFeatures(features runtime.DGFeatures, prefix, suffix, separator string) (list string) {
	for i, name := range features.Names() {
		if i > 0 {
			list += separator
		}
		list += prefix + name + suffix
	}
	return list
}

// refuseRun ends a member that cannot take part. The run goes on without it.
func refuseRun(process uint32, reason string) {
	runtime.DGWriteMessage([]byte("distgear: " + protocol.DescribeProcess(process, ownLabel()) + " cannot take part: " + reason + "\n"))
	runtime.DGExit(protocol.ExitRefused)
}

// A lookAhead is the number of messages in the inbox that were looked at.
type lookAhead int

// next waits for the next message. It returns nil if the run is over, which Join will find too.
func (at *lookAhead) next() *protocol.Message {
	for {
		var frame []byte
		index := lookAhead(0)
		link.inbox.Each(func(f []byte) {
			if index == *at {
				frame = f
			}
			index++
		})

		if frame != nil {
			m := new(protocol.Message)
			*at++
			if !m.Parse(frame) || m.Kind == protocol.End {
				return nil
			}
			return m
		}

		if link.broken {
			return nil
		}
		runtime.DGPoll(link.fd, runtime.DGReadable)
		link.read()
	}
}
