package record

import "github.com/distgear/distgear/cluster"

// A Key lists the nodes that have an encryption key, and counts the work in the ledger that needs it. See
// [github.com/distgear/distgear.Node.EncryptionKeys].
type Key struct {
	// ID is eight hexadecimal digits that reveal nothing about the key. It is "none" for unencrypted values.
	ID    string             `json:"id"`
	Nodes []cluster.NodeName `json:"nodes,omitempty"` // the live nodes that have the key; for "none", that have no key

	Runs      int `json:"runs"`      // durable runs that have not ended
	Tasks     int `json:"tasks"`     // durable tasks that have not ended
	Schedules int `json:"schedules"` // of events and of tasks

	// Ended counts the ended runs and tasks, and the replies to signals, that the hub still retains. Without the key
	// no node can read their values, retry them or undo them.
	Ended int `json:"ended"`
}

// Resealed is the result of [github.com/distgear/distgear.Node.ResealRuns].
type Resealed struct {
	Key        string `json:"key"`        // the ID of the key with which the runs were encrypted
	Runs       int    `json:"runs"`       // that were re-encrypted
	Busy       int    `json:"busy"`       // that were left out because a node was working on them
	Unreadable int    `json:"unreadable"` // that were left out because the node lacks their key, or their values are damaged
}
