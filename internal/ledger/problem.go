package ledger

// A Problem is a condition that a hub has detected in itself, and that an operator should know of.
//
// Clients that may not see users' values get all fields but Detail, so only Detail may quote such a value.
type Problem struct {
	Hub     string `json:"hub"`
	Kind    string `json:"kind"`              // one word, such as "damage" or "memory"; a label of metrics
	Text    string `json:"text"`              // what is wrong, in one sentence
	Remedy  string `json:"remedy,omitempty"`  // what the operator should do
	Detail  string `json:"detail,omitempty"`  // may have several lines, such as a stack trace
	Warning bool   `json:"warning,omitempty"` // nothing fails yet, or the hub has repaired it
}
