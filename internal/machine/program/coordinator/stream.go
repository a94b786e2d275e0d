package coordinator

import "github.com/distgear/distgear/internal/woven/protocol"

// Feed applies the next bytes of a process's stream, which may begin and end within a frame. It
// keeps no reference to data. An unfinished frame is lost with its process.
func (m *Machine) Feed(from uint32, data []byte) {
	p := m.find(from)
	if p == nil || p.dismissed {
		return
	}
	continued := len(p.partial) > 0
	if continued {
		// append grows a large slice by a quarter, and so touches five times the memory.
		if size := len(p.partial) + len(data); size > cap(p.partial) {
			p.partial = append(make([]byte, 0, 4*size), p.partial...)
		}
		p.partial = append(p.partial, data...)
		data = p.partial
	}

	var rest []byte
	m.accept(func(take func(input)) { rest = m.takeFrames(from, data, take) })

	if continued && len(rest) == len(data) {
		return
	}
	if cap(p.partial) > maxScratch {
		p.partial = nil
	}
	p.partial = append(p.partial[:0], rest...)
}

// takeFrames takes the whole frames at the beginning of data, and returns the rest.
func (m *Machine) takeFrames(from uint32, data []byte, take func(input)) (rest []byte) {
	for len(data) >= protocol.HeaderSize {
		size := protocol.FrameSize(data)
		if size > protocol.MaxFrame && m.ofCopies {
			take(input{from, data[:protocol.HeaderSize]}) // as malformed, behind the copy's earlier frames
			return nil
		}
		if size > protocol.MaxFrame {
			m.fail("process %d sent a message of %d bytes; the limit is %d", from, size, protocol.MaxFrame)
			return nil
		}
		if size > int64(len(data)) {
			break
		}
		take(input{from, data[:size]})
		data = data[size:]
	}
	return data
}
