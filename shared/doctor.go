package shared

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// MaxSkew is the difference between the clocks of a node and the hub above which Doctor
// reports the node.
const MaxSkew = 500 * time.Millisecond

// Health is the state of a cluster as its hub knows it, with what is wrong.
type Health struct {
	Well     bool             `json:"well"`            // there are no findings
	Findings []Finding        `json:"findings"`        // what is wrong, the worst first
	Notes    []Finding        `json:"notes,omitempty"` // properties that may be intended, such as a cluster with one hub; waits that have only just begun; and early warnings
	Node     cluster.NodeName `json:"node"`            // the node that asked the hub
	Alone    bool             `json:"alone,omitempty"` // the node has no hub
	Hub      HubInfo          `json:"hub,omitzero"`    // zero if the node is alone, or if no hub responds
	Ledger   LedgerInfo       `json:"ledger,omitzero"`
	Nodes    []NodeInfo       `json:"nodes"`
	Cycles   []Cycle          `json:"cycles,omitempty"`
}

// A Finding is something that is wrong, and what to do about it. Among Notes, it is a property
// of the cluster, and how to change it.
type Finding struct {
	Code string `json:"code"` // one of these words, which stay the same: no-hub, no-ledger, trouble, no-standby, behind, directory, level, restored, memory, one-hub, suspect, skew, version, cycle, no-room, hung, failed, untaken, no-key, no-worker, backlog, stuck, board, parked, alone, stuck-lock, crashing, no-copy, lone-copy, slow, growing, damage, divergence, quarantine, panic, low-memory, large-backlog, disk, certificate, undeclared, paused, erasure, backup
	What string `json:"what"`
	Do   string `json:"do"`

	Detail string `json:"detail,omitempty"` // may have several lines, such as a stack trace
}

// HubInfo describes the hub that decides now.
type HubInfo struct {
	Name     string    `json:"name"`
	Cluster  string    `json:"cluster"`
	Version  string    `json:"version"`
	Protocol int       `json:"protocol"`
	NATS     string    `json:"nats"`              // version of the NATS server
	Hubs     int       `json:"hubs"`              // number of hubs in the configuration of the cluster
	Foreign  bool      `json:"foreign,omitempty"` // it uses a NATS server that is not its own
	Time     time.Time `json:"time"`              // by its clock, when it responded
}

// LedgerInfo describes the ledger of the hubs.
type LedgerInfo struct {
	Open     bool          `json:"open"`
	Tier     string        `json:"tier"`               // "memory", "file" or "file, synced always"; "this process only" if the node is alone
	Dir      string        `json:"dir,omitempty"`      // directory of the hub
	Replicas int           `json:"replicas"`           // number of copies
	Standbys int           `json:"standbys"`           // number of other hubs that could take over
	Behind   []string      `json:"behind,omitempty"`   // hubs that run but whose copy is not up to date
	Writer   string        `json:"writer"`             // name of the hub that writes
	Epoch    uint64        `json:"epoch"`              // number of writers so far
	Record   uint64        `json:"record"`             // number of the last record
	Rate     float64       `json:"rate"`               // records per second, over the last second
	Pending  int           `json:"pending"`            // bytes that wait to be written
	LogBytes uint64        `json:"log_bytes"`          // bytes since the last snapshot
	Snapshot time.Duration `json:"snapshot,omitempty"` // nanoseconds since the last snapshot that the hub knows of; negative if there is none
	Trouble  string        `json:"trouble,omitempty"`  // why nothing can be stored now; empty if all is well
	Sessions int           `json:"sessions"`           // number of sessions
	Objects  int           `json:"objects"`            // number of shared objects

	StandbyHubs []string `json:"standby_hubs,omitempty"` // names of the Standbys

	// Level is the cluster's feature level: hubs below it cannot join.
	Level int `json:"level,omitempty"`
	// HubLevels has, by name, the highest feature level of each hub that was heard.
	HubLevels map[string]int `json:"hub_levels,omitempty"`
	// Outlived names up to 16 nodes that kept running while the hub was restored, and so lost their sessions.
	Outlived []string `json:"outlived,omitempty"`
	// Backups has the age of each continuous backup that has reported since the hub started, by its destination.
	Backups map[string]time.Duration `json:"backups,omitempty"`
}

// NodeInfo describes a node as the hub knows it.
type NodeInfo struct {
	Name    cluster.NodeName `json:"name"`
	State   string           `json:"state"`
	Version string           `json:"version"`
	Skew    *time.Duration   `json:"skew,omitempty"` // nanoseconds by which its clock is ahead of the hub's, as measured by the node; nil if it is not known

	Level int `json:"level,omitempty"` // the highest feature level that it understands; 0 if it does not say
}

// Doctor asks the hub for the state of the cluster, and returns it with what is wrong. If no hub
// responds, that is a finding. Doctor returns an error only if ctx has ended or n has left.
func Doctor(ctx context.Context, n *distgear.Node) (Health, error) {
	h := Health{Node: n.Name(), Findings: []Finding{}, Nodes: []NodeInfo{}}
	h.Alone = nodeapi.Of(n).Ledger.Alone()

	in, err := inspect(ctx, n, ledger.Query{What: ledger.Status})
	if errors.Is(err, distgear.ErrNoNode) {
		h.addFinding("no-hub", err.Error(), "start the hub, or of three at least two; see that this node reaches them")
		return h, nil
	}
	if err != nil {
		return h, err
	}
	h.checkProblems(ctx, in.Hub)
	h.setStatus(in.Hub)

	// From here on, a hub that has just gone away only makes the report shorter.
	if h.Cycles, err = Cycles(ctx, n); err != nil && !errors.Is(err, distgear.ErrNoNode) {
		return h, err
	}
	h.checkCluster()

	if h.Ledger.Open {
		if err := h.checkWork(ctx, n); err != nil {
			return h, err
		}
		h.checkOutboxes(ctx, n)
		h.checkQueues(ctx, n)
		h.checkPauses(ctx, n)
	}

	h.Well = len(h.Findings) == 0
	return h, nil
}

// stuckPatience is how long Doctor waits for the nodes to count their stuck runs.
const stuckPatience = 2 * time.Second

// checkWork adds the findings about runs, tasks and schedules.
func (h *Health) checkWork(ctx context.Context, n *distgear.Node) error {
	// A silent node holds up both questions, so they are asked at the same time.
	asking, cancel := context.WithTimeout(ctx, stuckPatience)
	defer cancel()
	onNodes := make(chan int, 1) // the sender never waits
	go func() { onNodes <- nodeapi.Of(n).CountStuck(asking) }()

	executors, err := tasks.ListExecutors(ctx, nodeapi.Of(n), "")
	if err == nil && h.Alone { // ListExecutors leaves out the ledger of the process
		var ofRuns []tasks.ExecutorInfo
		ofRuns, err = tasks.LedgerExecutors(ctx, nodeapi.Of(n), durableEvents)
		executors = append(executors, ofRuns...)
	}
	stuck := <-onNodes
	if err != nil && !errors.Is(err, distgear.ErrNoNode) {
		return err
	}
	if errors.Is(err, tasks.ErrSilent) {
		h.addNote("suspect", err.Error(), "ask again; a node that stays silent is soon lost")
	}

	withholdErrors(ctx, executors)
	h.checkRoom(executors)
	h.checkStuck(executors, stuck)
	h.checkKeys(nodeapi.Of(n), executors)
	h.checkExecutors(executors)
	h.checkDurableInMemory(executors)
	return nil
}

// withholdErrors precedes the wording of the findings, so that none can quote a task's error to an observer.
func withholdErrors(ctx context.Context, executors []tasks.ExecutorInfo) {
	for i := range executors {
		for j := range executors[i].LastFailed {
			t := &executors[i].LastFailed[j]
			t.Message = fault.Quotable(ctx, t.Message)
		}
	}
}

// setStatus copies what the hub has answered.
func (h *Health) setStatus(s *ledger.HubStatus) {
	if s == nil {
		return
	}

	if !h.Alone {
		h.Hub = HubInfo{
			Name: s.Name, Cluster: s.Cluster, Version: s.Version, Protocol: s.Protocol, NATS: s.Engine,
			Hubs: max(s.Peers, 1), Foreign: s.Foreign, Time: time.Unix(0, s.Time).UTC(),
		}
	}

	l := &s.Ledger
	h.Ledger = LedgerInfo{
		Open: l.Open, Tier: l.Tier, Dir: s.Dir, Replicas: l.Replicas, Standbys: l.Standbys, StandbyHubs: l.StandbyHubs, Behind: l.Behind,
		Writer: l.Writer, Epoch: l.Epoch, Record: l.Last, Rate: l.Rate, Pending: l.Pending, LogBytes: l.LogBytes,
		Snapshot: time.Duration(l.Snapshot) * time.Millisecond, Trouble: l.Trouble, Sessions: l.Sessions, Objects: l.Objects,
		Level: int(l.Level), Outlived: l.Outlived,
	}
	if len(s.Backups) > 0 {
		h.Ledger.Backups = map[string]time.Duration{}
	}
	for _, b := range s.Backups {
		h.Ledger.Backups[b.Name] = b.Age
	}
	if len(l.HubLevels) > 0 {
		h.Ledger.HubLevels = map[string]int{}
	}
	for _, hub := range l.HubLevels {
		h.Ledger.HubLevels[hub.Name] = int(hub.Level)
	}

	h.Nodes = convert(s.Nodes, func(n *ledger.NodeStatus) NodeInfo {
		return NodeInfo{cluster.NodeName(n.Name), n.State, n.Version, (*time.Duration)(n.Skew), int(n.Level)}
	})

	// Health has no field for these: they are findings as they are.
	for _, p := range s.Directories {
		h.addFinding("directory", "the directory of "+cmp.Or(p.Hub, "the hub")+" "+p.What, p.Do)
	}
	if s.ProgramsWait != "" {
		h.addFinding("trouble", "large programs wait for disk space at the hub: "+s.ProgramsWait,
			"free disk space in the hub's --dir, or without one in its DISTGEAR_PAGE_DIR; or end a run with distgear programs stop")
	}
}

func (h *Health) addFinding(code, what, do string) {
	h.Findings = append(h.Findings, Finding{Code: code, What: what, Do: do})
}

func (h *Health) addNote(code, what, do string) {
	h.Notes = append(h.Notes, Finding{Code: code, What: what, Do: do})
}
