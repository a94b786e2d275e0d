package hubdir

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/broker"
)

// Description is what a hub of three tells the others of its directory.
type Description struct {
	Hub   string   `json:"hub"`
	Logs  []string `json:"logs,omitempty"`  // the identities of its log; none if the directory is new
	Stamp string   `json:"stamp,omitempty"` // of the record with which the hub was started
}

// Describe returns the directory's Description as of now.
func (d *Dir) Describe() Description {
	stored, _ := broker.ReadStored(d.path) // a directory that cannot be read counts as new
	return Description{Hub: d.owner.Hub, Logs: stored.Streams[ledger.LogName(d.owner.Cluster)].Groups, Stamp: d.found.Stamp}
}

// NeedsPeers reports whether the directory has a replicated log, which must not meet the replicas
// of other hubs before Judge has admitted it. Raft would take two logs of the same name for one,
// and keep whichever has seen more elections.
func (d *Dir) NeedsPeers() bool { return d.owner.Hubs > 1 && len(d.log().Groups) > 0 }

// Judge decides from the descriptions of the other hubs whether this one may join them. An error
// refuses the directory. With false and nil the hub has to wait for another hub.
//
// silent is the number of hubs that are connected but tell nothing, as older releases do. settled
// says that all hubs that are connected have had time to answer.
func (d *Dir) Judge(others []Description, silent int, settled bool) (admitted bool, err error) {
	var same, foreign, copies []string // names of hubs
	for _, other := range others {
		switch {
		case slices.ContainsFunc(other.Logs, func(id string) bool { return slices.Contains(d.log().Groups, id) }):
			same = append(same, other.Hub)
			if other.Stamp != "" && other.Stamp == d.found.Stamp {
				copies = append(copies, other.Hub)
			}
		case len(other.Logs) > 0:
			foreign = append(foreign, other.Hub)
		}
	}
	allHeard := len(others) >= d.owner.Hubs-1
	anothers := d.found.Hub != "" && d.found.Hub != d.owner.Hub

	switch {
	case len(same) == 0 && len(foreign) > 0 && allHeard:
		slices.Sort(foreign)
		return false, fmt.Errorf("directory %s: it belongs to another cluster named %q than that of %s, or to the time before a restore: "+
			"give this hub its own directory, or an empty one, and it gets the data from the others", d.path, d.owner.Cluster, strings.Join(foreign, " and "))

	case anothers && len(copies) > 0: // all hubs are restored from the copy of one hub's directory
		return true, nil
	case anothers && (allHeard || settled && len(same)+silent > 0):
		return false, fmt.Errorf("directory %s: it belongs to the hub %q, not to %q: start it with --name %s, or give this hub its own directory, or an empty one",
			d.path, d.found.Hub, d.owner.Hub, d.found.Hub)
	case anothers:
		return false, nil

	case len(same) > 0:
		return true, nil
	}

	// The others are new or silent. Two new ones cannot begin a log without this one's vote.
	return len(foreign) == 0 && (allHeard || settled && len(others)+silent > 0), nil
}
