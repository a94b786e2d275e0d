package replica

import (
	"errors"
	"fmt"
	"time"
)

// Each record has the feature level of the State that has applied it, and each beat the highest
// level that its sender understands. A replica ends at the first record from above its own level.
// The releases before firstStatedLevel state nothing, and refuse every record whose level is not 1.

// firstStatedLevel is the lowest level that records carry. Those of lower levels have a 1.
const firstStatedLevel = 3

// ErrLevel is wrapped by the error for a log that this replica is too old to read.
var ErrLevel = errors.New("upgrade this hub")

// A Peer is another replica that was heard within the last three seconds.
type Peer struct {
	Hub    string
	Level  uint8 // the highest that it understands; 0: it does not say
	Writer bool
}

// Peers returns the other replicas, in any order.
func (l *Ledger) Peers() (peers []Peer) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, p := range l.peers {
		if time.Since(p.at) < peerTimeout {
			peers = append(peers, Peer{Hub: p.hub, Level: p.flags >> beatLevelShift, Writer: p.flags&beatWriter != 0})
		}
	}
	return peers
}

// sealAtLevel seals a record, and marks it with the State's level.
func (l *Ledger) sealAtLevel(b []byte, k kind, index uint64, now int64) {
	seal(b, k, l.epoch, index, l.nonce, now)
	if l.cfg.Level != nil && l.cfg.Level() >= firstStatedLevel {
		b[2] = l.cfg.Level()
	}
}

// parse parses the record with a sequence number, or says why this replica cannot read it.
func (l *Ledger) parse(seq uint64, data []byte) (record, error) {
	// The level comes first: a later one may have another layout.
	if hasMagic(data) && data[2] >= firstStatedLevel && data[2] > l.cfg.MaxLevel {
		return record{}, fmt.Errorf("the cluster is at feature level %d (record %d of the log %s), and this hub understands up to level %d: %w, "+
			"or restore a backup from before the upgrade", data[2], seq, l.cfg.Name, l.cfg.MaxLevel, ErrLevel)
	}

	r, err := parseRecord(data)
	if err != nil {
		return r, l.damageError(seq, err)
	}
	return r, nil
}
