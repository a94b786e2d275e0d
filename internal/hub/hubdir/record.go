package hubdir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
)

// RecordName is the file of the record. Its name sorts before the store's, so tools that copy in
// the order of names copy it first.
const RecordName = "distgear.json"

// Recorded is the description of a single hub's log whose directory had a record before the log.
const Recorded = "its directory has a " + RecordName

// format changes only if older releases must not use the record. They skip fields that they do not know.
const format = 1

// Record is the content of distgear.json. The zero value knows nothing.
type Record struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	Hubs    int    `json:"hubs"`
	Hub     string `json:"hub,omitempty"` // of three
	Log     string `json:"log,omitempty"` // see identity
	End            // of a single hub. The copy of a hub of three may lag, and is repaired by the others

	Uncompared bool `json:"uncompared,omitempty"` // see Dir.Uncompared

	Stamp  string    `json:"stamp"`           // drawn at each write: directories with the same one are copies of each other
	Backup time.Time `json:"backup,omitzero"` // when the backup was made, if this is one
	Files  []File    `json:"files,omitempty"` // of a sealed directory
}

// End says how far a store has come.
type End struct {
	Record uint64 `json:"last_record,omitempty"`     // number of the log's last record
	Values uint64 `json:"last_value_part,omitempty"` // the same for the stream of the large values
}

// identity returns what tells a log from others of the same name; "" if there is no log.
func identity(log broker.StoredStream) string {
	if log.Replicas == 1 {
		return log.Created.UTC().Format(time.RFC3339Nano)
	}
	return strings.Join(log.Groups, ",")
}

func readRecord(dir string) (r Record, exists bool, err error) {
	data, err := os.ReadFile(filepath.Join(dir, RecordName))
	if errors.Is(err, fs.ErrNotExist) {
		return r, false, nil
	}
	if err != nil {
		return r, false, err
	}

	if err := json.Unmarshal(data, &r); err != nil {
		return Record{}, false, fmt.Errorf("%w: %s cannot be read (%w). %s", ErrIncomplete, RecordName, err, incompleteAdvice+acceptAdvice)
	}
	if r.Format > format {
		return Record{}, false, fmt.Errorf("a later release has written it (%s has format %d): run that release", RecordName, r.Format)
	}
	return r, true, nil
}

// write replaces the record in one step.
func (r *Record) write(dir string) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}

	path := filepath.Join(dir, RecordName)
	temp := path + ".new"
	if err := os.WriteFile(temp, append(data, '\n'), 0o600); err != nil {
		return errors.Join(err, os.RemoveAll(temp))
	}
	if err := Sync(temp); err != nil {
		return err
	}
	if err := os.Rename(temp, path); err != nil {
		return err
	}
	return Sync(dir)
}
