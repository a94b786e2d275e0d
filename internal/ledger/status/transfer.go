package status

// This file has the steps in which a gateway takes the file of a state from the deciding hub, or brings one there. A step
// may be repeated, and then has no further effect.

import (
	"bytes"
	"encoding/json"
	"time"
)

// The verbs of a TransferStep.
const (
	BeginExport  = "export"
	BeginImport  = "import"
	MoveData     = "move" // takes the bytes from Offset on, or brings them
	KeepTransfer = "keep"
	EndTransfer  = "end"
)

const (
	// TransferChunk is the most bytes of a file in one step or answer.
	TransferChunk = 512 << 10

	// TransferPatience is how long a hub keeps a transfer without a step.
	TransferPatience = 30 * time.Second
)

// A TransferStep is one request of an export or an import.
type TransferStep struct {
	Verb   string `json:"verb"`
	ID     string `json:"id"` // random, and the same in all steps
	Name   string `json:"name"`
	Offset int64  `json:"offset"`
	IsLast bool   `json:"last,omitempty"` // the file to import ends with this step's data

	// IsEdited lets the file to import have more or fewer lines than its export wrote.
	IsEdited bool `json:"edited,omitempty"`
}

// A TransferAnswer answers a step.
type TransferAnswer struct {
	Error    *StateError    `json:"error,omitempty"`
	Offset   int64          `json:"offset"`         // the bytes that the hub has taken, or has given with this answer
	IsLast   bool           `json:"last,omitempty"` // the exported file ends with this answer's data
	Imported *ImportedState `json:"imported,omitempty"`
}

// ImportedState describes a state that an import has completed.
type ImportedState struct {
	Name    string `json:"name"`
	Durable bool   `json:"durable"`
	Objects uint64 `json:"objects"`

	From          string    `json:"from"` // the name of the state that was exported
	At            time.Time `json:"at"`
	Lines         uint64    `json:"lines"`
	ExportedLines uint64    `json:"exported_lines"`
	Unchecked     bool      `json:"unchecked,omitempty"` // see statedump.Summary
}

// EncodeTransfer returns a step or an answer as a line of JSON, followed by data. Within JSON, that would take far longer.
func EncodeTransfer[T TransferStep | TransferAnswer](head T, data []byte) []byte {
	line, _ := json.Marshal(head) // strings, numbers, and a time that was read from JSON
	return append(append(append(make([]byte, 0, len(line)+1+len(data)), line...), '\n'), data...)
}

// DecodeTransfer undoes EncodeTransfer.
func DecodeTransfer[T TransferStep | TransferAnswer](encoded []byte) (head T, data []byte, err error) {
	line, data, _ := bytes.Cut(encoded, []byte{'\n'})
	err = json.Unmarshal(line, &head)
	return head, data, err
}

// Further causes of a StateError.
const (
	WrongFile = "wrong-file"
	Gone      = "gone" // the hub does not know the transfer, and cannot tell what its earlier steps have done
)
