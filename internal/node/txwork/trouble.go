package txwork

// TroublesMap is the name of the shared map in which forwarders leave a Trouble for doctor, since the hub cannot read
// their tables. Its keys are strings, and its entries expire.
const TroublesMap = "distgear:outbox-troubles"

// A Trouble is what is wrong with the table of an outbox, as the forwarder of one node sees it.
type Trouble struct {
	Node    string `json:"node"`
	Table   string `json:"table"`
	Stuck   string `json:"stuck,omitempty"`   // why rows are not forwarded in time; empty if they are
	Refused int    `json:"refused,omitempty"` // how many rows wait for an operator
}

// Exists reports whether anything is wrong.
func (t *Trouble) Exists() bool { return t.Stuck != "" || t.Refused > 0 }
