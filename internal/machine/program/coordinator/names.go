package coordinator

// This file keeps the catalogue of a state: see protocol.Names.

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// maxCatalogue is in bytes. Each copy gets the whole catalogue at its start, and each snapshot has it.
const maxCatalogue = 8 << 20

// A nameSet has entries once each, in the order of their arrival. The zero value is empty.
type nameSet struct {
	encoded protocol.Writer // it only grows
	known   map[string]bool
}

// missing returns those of some entries that the set lacks, and reports whether all were well formed.
func (s *nameSet) missing(entries []byte) (lacking nameSet, ok bool) {
	r := protocol.Reader{Rest: entries}
	for len(r.Rest) > 0 && len(lacking.encoded) <= maxCatalogue {
		if entry := r.Text(); !s.known[entry] && !lacking.known[entry] {
			lacking.add(entry)
		}
	}
	return lacking, !r.Failed
}

func (s *nameSet) add(entry string) {
	if s.known == nil {
		s.known = map[string]bool{}
	}
	s.known[entry] = true
	s.encoded.Text(entry)
}

// Catalogue returns all entries of the catalogue, as in the Body of Names. The bytes never change.
func (m *Machine) Catalogue() []byte { return slices.Clip(m.names.encoded) }

// addNames handles a Names, wholly or not at all.
func (m *Machine) addNames(p *process, entries []byte) {
	switch added, ok := m.names.missing(entries); {
	case !ok || !m.ofCopies:
		m.blame(p, "sent malformed names, or is no copy")
	case len(m.names.encoded)+len(added.encoded) > maxCatalogue:
		m.dismiss(p, protocol.ExitFatal, fmt.Sprintf("distgear: the names of the state's types, fields and functions would take "+
			"more than %d MiB; share fewer types, or begin a state of another name\n", maxCatalogue>>20))
	default:
		m.publishNames(added)
	}
}

// publishNames adds entries that the catalogue lacks, and sends them to all copies.
func (m *Machine) publishNames(added nameSet) {
	if len(added.encoded) > 0 {
		for r := (protocol.Reader{Rest: added.encoded}); len(r.Rest) > 0; {
			m.names.add(r.Text())
		}
		m.broadcast(&protocol.Message{Kind: protocol.Names, Body: added.encoded})
	}
}
