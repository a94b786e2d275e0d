package pool

import (
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/hub/ship"
)

// A file is the packed agent or program of an offer, as far as it has arrived. A program is one file
// for each base that a worker has chosen.
type file struct {
	hash, base string

	data  []byte
	total int // zero before the first piece
}

// wanted returns the piece that the uploader is to send next, or nil.
func (o *offer) wanted() *Piece {
	for _, f := range o.files {
		if f.total == 0 || len(f.data) < f.total {
			return &Piece{Hash: f.hash, Base: f.base, Offset: len(f.data)}
		}
	}
	return nil
}

// fileOf returns the file that a piece belongs to, or nil if no worker has asked for it.
func (o *offer) fileOf(p *Piece) *file {
	if i := slices.IndexFunc(o.files, func(f *file) bool { return f.hash == p.Hash && f.base == p.Base }); i >= 0 {
		return o.files[i]
	}
	return nil
}

// includes reports whether a piece is of a file that the uploader has offered.
func (o *offer) includes(p *Piece) bool {
	if p.Base == "" {
		return p.Hash == o.Program.Hash || p.Hash == o.Agent.Hash
	}
	return p.Hash == o.Program.Hash && slices.ContainsFunc(o.Bases, func(id ship.ID) bool { return id.Hash == p.Base })
}

// handleFetch sends a worker a piece of its job's files, or asks the uploader for the file.
func (s *State) handleFetch(now time.Time, r *Request) {
	w := s.workers[r.From]
	if w == nil {
		return
	}
	w.heard = now
	o := s.offer(w.job)
	if o == nil || !o.admitted || !o.includes(r.Fetch) || r.Fetch.Offset < 0 {
		return
	}

	f := o.fileOf(r.Fetch)
	if f == nil {
		f = &file{hash: r.Fetch.Hash, base: r.Fetch.Base}
		o.files = append(o.files, f)
		s.answerUploader(o)
	}

	// A worker that is ahead of the upload is told when there is more, and asks again.
	if w.waits = r.Fetch.Offset >= len(f.data); !w.waits {
		data := f.data[r.Fetch.Offset:min(r.Fetch.Offset+PieceSize, len(f.data))]
		s.answers = append(s.answers, Answer{To: w.id, Piece: &Piece{Hash: f.hash, Base: f.base, Offset: r.Fetch.Offset, Total: f.total}, Data: data})
	}
}

// handlePut stores the next piece of a file. It ignores any other, which was sent twice.
func (s *State) handlePut(now time.Time, r *Request) error {
	o := s.offer(r.From)
	if o == nil {
		return nil
	}
	o.heard = now
	f := o.fileOf(r.Put)
	if f == nil || r.Put.Offset != len(f.data) || len(r.Data) == 0 {
		return nil
	}

	if f.total == 0 {
		if r.Put.Total <= 0 || r.Put.Total > MaxStored-s.stored {
			return fmt.Errorf("it has no space for a file of %s: the programs of all runs may take %s together",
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
