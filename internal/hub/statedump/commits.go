package statedump

// This file makes the frames that a copy would send for the same objects. The hub checks them like any copy's.

import (
	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// commitSize is the size in bytes from which a commit is sent.
const commitSize = 96 << 10

// A committer collects records. No copy can join before the roots are there, so a commit may end after any record.
type committer struct {
	to    Destination
	clock uint64

	declarations      protocol.Declarations
	declared, records protocol.Writer
	body, frame       []byte
	shapes            map[shape]string
}

func (c *committer) declare(id uint64, s shape) {
	encoded := c.shapes[s]
	if encoded == "" {
		if (s.Class == storedform.OfMemory || s.Class == storedform.OfChannel && !s.Type.IsSizeless) && bytesOf(s.Type, s.Count) > storedform.MostObject {
			fail("a %.200s is larger than %d GiB", s, storedform.MostObject>>30)
		}
		if c.shapes == nil || len(c.shapes) == 1<<12 { // large rows have a shape each
			c.shapes = map[shape]string{}
		}
		encoded = storedform.Shape(s).Encode()
		c.shapes[s] = encoded
	}
	c.declarations.Write(&c.declared, id, encoded)
	c.endRecord()
}

func (c *committer) endRecord() {
	if len(c.declared)+len(c.records) >= commitSize {
		c.commit()
	}
}

func (c *committer) commit() {
	body := protocol.Writer(c.body[:0])
	body.Uint(c.clock)
	c.body = append(append(body, c.declared...), c.records...)
	c.send(&protocol.Message{Kind: protocol.Changes, Body: c.body})

	c.declared, c.records = c.declared[:0], c.records[:0]
	c.declarations.Reset()
}

func (c *committer) send(m *protocol.Message) {
	c.frame = m.Append(c.frame[:0])
	failIf(c.to.Send(c.frame))
}

// fill writes a memory into its object. kind is RecordContent if that is all of the object, and else RecordMemory.
func (c *committer) fill(kind byte, id uint64, m *storedform.Memory) {
	m.Write(&c.records, kind, id, c.endRecord)
}
