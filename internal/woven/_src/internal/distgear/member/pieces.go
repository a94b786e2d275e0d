package member

// This file sends a large commit in pieces, so that its sender never holds it whole. The hub keeps them
// until the commit proper arrives, and drops them if the sender is lost before that.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
)

const (
	// pieceSize is the number of bytes from which a section is sent ahead.
	pieceSize = 96 << 10

	// manyDeclarations takes the place of pieceSize for these, which have two bytes each and count as one record.
	manyDeclarations = 8 << 10
)

// sections are those of the draft, by their numbers in package protocol.
var sections = [protocol.Sections]*protocol.Writer{
	&draft.objects, &draft.contents, &draft.drop, &draft.output, &draft.memory, &draft.maps, &draft.channels,
}

// sendFullSections is called between two records of a commit. It keeps the lock, but may wait for the hub.
func sendFullSections() {
	// Most commits are small, and one sum shows that more quickly than the loop.
	d := &draft
	if len(d.objects)+len(d.contents)+len(d.drop)+len(d.output)+len(d.memory)+len(d.maps)+len(d.channels) < manyDeclarations {
		return
	}

	for number, section := range &sections {
		if len(*section) >= pieceSize || number == protocol.SectionObjects && len(*section) >= manyDeclarations {
			sendSection(number)
			write()
		}
	}
}

func sendSection(number int) {
	section := sections[number]
	if len(*section) == 0 {
		return
	}

	switch number {
	case protocol.SectionObjects:
		declarations.written.Reset()
	case protocol.SectionContents:
		sendSection(protocol.SectionObjects) // the hub applies these two as they come
	default:
		draft.hubKeepsPieces = true
		latestChange.object = 0 // its record may be gone
	}
	send(&protocol.Message{Kind: protocol.Piece, Count: uint64(number), Body: *section})
	*section = lite.Emptied(*section)
}

// take returns the body of the commit proper, which is valid until the next call of takeBody. It takes
// effect behind all pieces, so with any of those the other sections must become pieces too.
func (d *draftCommit) take() (body []byte, hasRecords bool) {
	hasRecords = d.hubKeepsPieces
	for number, section := range &sections {
		if d.hubKeepsPieces {
			sendSection(number)
		}
		hasRecords = hasRecords || len(*section) > 0
	}

	d.hubKeepsPieces = false
	declarations.written.Reset()
	return d.takeBody(sections[:]...), hasRecords
}
