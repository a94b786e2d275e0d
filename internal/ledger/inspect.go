package ledger

import (
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/net/certs"
)

// The kinds of command by which nodes ask a hub. Input and result are JSON. The
// node needs no session.
const (
	KindInspect = "hub.inspect" // Query → Inspection
	KindWaits   = "hub.waits"   // WaitsReport → WaitsReply

	KindStopProgram = "hub.stop-program" // status.StopRequest → bool
	KindState       = "hub.state"        // status.StateRequest → status.StateAnswer

	// KindTransfer has a status.TransferStep and gets a status.TransferAnswer, each as status.EncodeTransfer writes it.
	KindTransfer = "hub.transfer"
)

// Query asks for a part of the ledger's state, or for Status, Cycles, Programs or StateHealth.
type Query = proto.Query

// What a Query may ask for that is not in the ledger's state.
const (
	Status = "status" // Inspection.Hub
	Cycles = "loops"  // Inspection.Cycles

	Programs = "programs" // Inspection.Programs; with Query.ID the run of that name, with its details

	StateHealth = "figures of states" // Inspection.States
)

// Inspection is the answer to a Query: one consistent state.
type Inspection struct {
	Error  string     `json:"error,omitempty"` // why there is nothing else
	Zero   int64      `json:"zero"`            // ms since 1970, by the hub's clock, when the ledger's time was 0
	Page   proto.Page `json:"page"`
	Hub    *HubStatus `json:"hub,omitempty"`
	Cycles []Cycle    `json:"loops,omitempty"`

	Programs *status.List   `json:"programs,omitempty"`
	States   *status.Health `json:"states,omitempty"`
}

// HubStatus is the state of a hub and its ledger.
type HubStatus struct {
	Name     string       `json:"name"`
	Cluster  string       `json:"cluster"`
	Version  string       `json:"version"`
	Protocol int          `json:"protocol"`
	Engine   string       `json:"engine"`            // version of the NATS server
	Time     int64        `json:"time"`              // ns since 1970 when it answered
	Peers    int          `json:"peers"`             // hubs of the cluster as configured; 0: this is the only one
	Foreign  bool         `json:"foreign,omitempty"` // the NATS server is not the hub's own
	Dir      string       `json:"dir,omitempty"`
	Nodes    []NodeStatus `json:"nodes"`
	Ledger   LedgerStatus `json:"ledger"`

	Directories []DirectoryProblem `json:"directories,omitempty"` // of all hubs
	Problems    []Problem          `json:"problems,omitempty"`    // the same
	Supplies    []Supplies         `json:"supplies,omitempty"`    // the same

	Backups []BackupStatus `json:"backups,omitempty"`

	DirVersions []int64  `json:"dirVersions,omitempty"` // the hubdir.Versions with which the hub has started
	LogGroups   []string `json:"logGroups,omitempty"`   // the hubdir.LogGroups of a hub of three

	ProgramsWait string `json:"programsWait,omitempty"` // why large program runs wait for room
}

// NodeStatus is what the hub knows of a node.
type NodeStatus struct {
	Name    string `json:"name"`
	State   string `json:"state"`
	Version string `json:"version"`
	Skew    *int64 `json:"skew,omitempty"` // ns that its clock is ahead of the hub's; nil: not known

	Level proto.Level `json:"level,omitempty"` // the highest that it understands; 0: it does not say

	Certificate *certs.Validity `json:"certificate,omitempty"` // nil unless one is due for renewal
}

// LedgerStatus is the state of the ledger, as the hub that answers sees it.
type LedgerStatus struct {
	Open     bool     `json:"open"`                // false: there is none, or it is not open yet
	Writer   string   `json:"writer,omitempty"`    // name of the hub
	Epoch    uint64   `json:"epoch,omitempty"`     // of the writer
	Last     uint64   `json:"last,omitempty"`      // sequence number of the last record
	Now      int64    `json:"now,omitempty"`       // the ledger's time in ms
	Rounds   uint64   `json:"rounds,omitempty"`    // records with entries, since this hub started
	Entries  uint64   `json:"entries,omitempty"`   // in those
	Rate     float64  `json:"rate,omitempty"`      // rounds per second
	Pending  int      `json:"pending,omitempty"`   // bytes of entries that wait for the log
	InFlight int      `json:"in_flight,omitempty"` // records that the log has not confirmed
	Tier     string   `json:"tier,omitempty"`      // "memory", "file" or "file, synced always"
	Replicas int      `json:"replicas,omitempty"`
	LogBytes uint64   `json:"log_bytes,omitempty"` // since the last snapshot
	Snapshot int64    `json:"snapshot,omitempty"`  // ms since the last one; negative: none
	Standbys int      `json:"standbys,omitempty"`
	Behind   []string `json:"behind,omitempty"`  // running servers whose replica is not up to date
	Trouble  string   `json:"trouble,omitempty"` // why nothing can be written
	Sessions int      `json:"sessions,omitempty"`
	Objects  int      `json:"objects,omitempty"`

	Size uint64             `json:"size,omitempty"` // bytes of the whole log; 0: not known
	Lag  uint64             `json:"lag,omitempty"`  // records by which the slowest standby is behind
	Sync *observe.Durations `json:"sync,omitempty"` // how long the log took to store rounds

	StandbyHubs []string `json:"standby_hubs,omitempty"` // the names of the Standbys

	Level     proto.Level `json:"level,omitempty"`      // of the cluster; 0: none is logged, or the hub does not say
	HubLevels []HubLevel  `json:"hub_levels,omitempty"` // this hub first, then the others that it has heard
	Outlived  []string    `json:"outlived,omitempty"`   // nodes whose sessions were of a history that a restore has removed
}

// HubLevel is the highest feature level that a hub understands.
type HubLevel struct {
	Name  string      `json:"name"`
	Level proto.Level `json:"level"` // 0: not known yet
}

// WaitsReport is all LockWaits of a node. A node sends one repeatedly while it has
// any.
type WaitsReport struct {
	Hub   uint64     `json:"hub"`  // of the last WaitsReply before the report was made
	Seen  uint64     `json:"seen"` // its Number
	Waits []LockWait `json:"waits"`
}

// WaitsReply numbers the reports that a hub has received.
type WaitsReply struct {
	Hub    uint64 `json:"hub"`
	Number uint64 `json:"number"`
}
