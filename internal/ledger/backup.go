package ledger

import "time"

// BackupStatus describes a continuous backup that has reported to a hub since that hub started.
type BackupStatus struct {
	Name string        `json:"name"` // of its destination
	Age  time.Duration `json:"age"`  // of the last moment that it can restore; if it has none, since it first reported
}
