package broker

import (
	"encoding/json"
	"strings"

	"github.com/nats-io/nats.go/jetstream"
)

// An object is stored as chunks under "$O.LOG.C.ID", and as a description under "$O.LOG.M.NAME".
const chunkIDLen = 22

func chunkSubjectLen(log string) int { return len("$O."+log+".C.") + chunkIDLen }

func isDescription(subject string) bool { return strings.Contains(subject, ".M.") }

func chunkSubjectOf(o *jetstream.ObjectInfo) string { return "$O." + o.Bucket + ".C." + o.NUID }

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
	if isDescription(record.subject) {
		record.object = new(jetstream.ObjectInfo)
		_ = json.Unmarshal(e.data, record.object) // what is no description needs no chunks
	}
	c[e.seq] = record
	return nil
}

// A countedObject is the latest description of an object.
type countedObject struct {
	seq    uint64
	name   string
	broken bool // it lacks chunks
}

// objects returns the objects that have a description.
func (c objectCensus) objects() map[objectKey]countedObject {
	records := map[string]uint32{}
	for _, record := range c {
		records[record.subject]++
	}

	latest := map[objectKey]countedObject{}
	for seq, record := range c {
		if o, key := record.object, keyOf(record.subject); o != nil && seq > latest[key].seq {
			latest[key] = countedObject{seq: seq, name: givenName(o), broken: !o.Deleted && records[chunkSubjectOf(o)] < o.Chunks}
		}
	}
	return latest
}
