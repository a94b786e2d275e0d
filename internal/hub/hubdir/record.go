package hubdir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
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

	// Marked says that the directory has valid broker.Marks. A release that does not update them drops
	// this field, as it does all that it does not know.
	Marked bool `json:"marked,omitempty"`

	Salvage bool `json:"salvage,omitempty"` // only an operator writes it: see Dir.WantsSalvage

	Versions Versions `json:"versions,omitempty"`
	Changing bool     `json:"changing,omitempty"` // the store may have changed since the last version: see settleVersion

	Stamp  string    `json:"stamp"`           // drawn at each write: directories with the same one are copies of each other
	Backup time.Time `json:"backup,omitzero"` // when the backup was made, if this is one
	Files  []File    `json:"files,omitempty"` // of a sealed directory

	// Checksum is the CRC-32 of the file, with noChecksum in this place. Older releases write none.
	Checksum string `json:"checksum,omitempty"`
}

const noChecksum = "00000000"

// withChecksum returns the text of a record with another value of its checksum.
func withChecksum(text []byte, from, to string) []byte {
	return bytes.Replace(text, []byte(`"checksum": "`+from), []byte(`"checksum": "`+to), 1)
}

func checksumOf(text []byte) string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(bytes.TrimSpace(text)))
}

// encode returns the text of the file.
func (r Record) encode() []byte {
	r.Checksum = noChecksum
	text, _ := json.MarshalIndent(r, "", "  ") // strings, numbers and the time of a backup cannot fail
	return append(withChecksum(text, noChecksum, checksumOf(text)), '\n')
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

	err = json.Unmarshal(data, &r)
	switch {
	case err != nil:
		return Record{}, false, Incomplete(fmt.Errorf("%s cannot be read (%w)", RecordName, err))
	case r.Salvage:
		return Record{Salvage: true}, true, nil
	case r.Checksum != "" && r.Checksum != checksumOf(withChecksum(data, r.Checksum, noChecksum)):
		return Record{}, false, Incomplete(fmt.Errorf("%s has a wrong checksum", RecordName))
	}
	if r.Format > format {
		return Record{}, false, fmt.Errorf("a later release has written it (%s has format %d): run that release", RecordName, r.Format)
	}
	return r, true, nil
}

// write replaces the record in one step.
func (r *Record) write(dir string) error {
	path := filepath.Join(dir, RecordName)
	temp := path + ".new"
	if err := os.WriteFile(temp, r.encode(), 0o600); err != nil {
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
