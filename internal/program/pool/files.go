package pool

import (
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/bytesize"
	"github.com/distgear/distgear/internal/program/ship"
)

// A file is the packed agent or program of an offer, as far as it has arrived.
type file struct {
	data  []byte
	total int // zero before the first piece
}

// wanted returns the piece that the uploader is to send next, or nil.
func (o *offer) wanted() *Piece {
	for _, id := range []ship.ID{o.Program, o.Agent} {
		if f := o.files[id.Hash]; f != nil && (f.total == 0 || len(f.data) < f.total) {
			return &Piece{Hash: id.Hash, Offset: len(f.data)}
		}
	}
	return nil
}

// handleFetch sends a worker a piece of its job's files, or asks the uploader for the file.
func (s *State) handleFetch(now time.Time, r *Request) {
	w := s.workers[r.From]
	if w == nil {
		return
	}
	w.heard = now
	o := s.offer(w.job)
	if o == nil || !o.admitted || r.Fetch.Hash != o.Program.Hash && r.Fetch.Hash != o.Agent.Hash || r.Fetch.Offset < 0 {
		return
	}

	f := o.files[r.Fetch.Hash]
	if f == nil {
		f = &file{}
		o.files[r.Fetch.Hash] = f
		s.answerUploader(o)
	}

	// A worker that is ahead of the upload is told when there is more, and asks again.
	if w.waits = r.Fetch.Offset >= len(f.data); !w.waits {
		data := f.data[r.Fetch.Offset:min(r.Fetch.Offset+PieceSize, len(f.data))]
		s.answers = append(s.answers, Answer{To: w.id, Piece: &Piece{Hash: r.Fetch.Hash, Offset: r.Fetch.Offset, Total: f.total}, Data: data})
	}
}

// handlePut stores the next piece of a file. It ignores any other, which was sent twice.
func (s *State) handlePut(now time.Time, r *Request) error {
	o := s.offer(r.From)
	if o == nil {
		return nil
	}
	o.heard = now
	f := o.files[r.Put.Hash]
	if f == nil || r.Put.Offset != len(f.data) || len(r.Data) == 0 {
		return nil
	}

	if f.total == 0 {
		if r.Put.Total <= 0 || r.Put.Total > MaxStored-s.stored {
			return fmt.Errorf("it has no room for a file of %s: the programs of all runs may take %s together",
				bytesize.Format(int64(r.Put.Total)), bytesize.Format(MaxStored))
		}
		f.total = r.Put.Total
		s.stored += f.total
	}
	f.data = append(f.data, r.Data[:min(len(r.Data), f.total-len(f.data))]...)
	s.answerUploader(o)

	for _, w := range s.workers {
		if w.job == o.id && w.waits {
			w.waits = false
			s.answers = append(s.answers, Answer{To: w.id, Piece: &Piece{Hash: r.Put.Hash}})
		}
	}
	return nil
}
