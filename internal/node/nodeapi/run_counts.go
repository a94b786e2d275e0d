package nodeapi

import "github.com/distgear/distgear/record"

// RunCounts is the number of runs that a list would have, by state. Its JSON is the gateway's.
type RunCounts struct {
	States map[record.RunState]int `json:"states"` // has every state

	// Uncounted is the number of ended runs that States lacks, because they were archived below feature level 11.
	Uncounted int `json:"uncounted,omitempty"`

	// Missing names the nodes whose runs are not counted unless they are durable: they have not answered, or are of
	// an earlier release.
	Missing []string `json:"missing,omitempty"`

	// Paused is the reason why no durable run starts, as after a restore. It is empty unless their executor is paused.
	Paused string `json:"paused,omitempty"`
}
