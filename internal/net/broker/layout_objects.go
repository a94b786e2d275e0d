package broker

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// An object is stored as chunks under "$O.LOG.C.ID", and as a description under "$O.LOG.M.NAME".
const chunkIDLen = 22

func chunkSubjectLen(log string) int { return len("$O."+log+".C.") + chunkIDLen }

// An objectCensus holds the records of a stream of objects that are not deleted, by their numbers.
type objectCensus map[uint64]objectRecord

type objectRecord struct {
	subject string
	object  *jetstream.ObjectInfo // nil for a chunk
}

// add takes the next entry of the stream. It never fails.
func (c objectCensus) add(e entry) error {
	if e.tombstone || e.erased {
		delete(c, e.seq)
		return nil
	}

	record := objectRecord{subject: string(e.subject)}
	if strings.Contains(record.subject, ".M.") {
		record.object = new(jetstream.ObjectInfo)
		_ = json.Unmarshal(e.data, record.object) // what is no description needs no chunks
	}
	c[e.seq] = record
	return nil
}

// count returns the number of subjects, and the sequence numbers of the descriptions whose objects lack chunks.
func (c objectCensus) count() (subjects int, broken []uint64) {
	records, latest := map[string]uint32{}, map[string]uint64{}
	for seq, record := range c {
		records[record.subject]++
		if record.object != nil {
			latest[record.subject] = max(latest[record.subject], seq)
		}
	}

	for _, seq := range latest {
		if o := c[seq].object; !o.Deleted && records["$O."+o.Bucket+".C."+o.NUID] < o.Chunks {
			broken = append(broken, seq)
		}
	}
	slices.Sort(broken)
	return len(records), broken
}
