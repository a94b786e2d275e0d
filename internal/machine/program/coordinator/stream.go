package coordinator

import "github.com/distgear/distgear/internal/woven/protocol"

// Feed applies the next bytes of a process's stream, which may begin and end within a frame. It
// keeps no reference to data. An unfinished frame is lost with its process.
func (m *Machine) Feed(from uint32, data []byte) {
	p := m.find(from)
	if p == nil || p.dismissed {
		return
	}
	data = p.continueFrame(data)

	var unfinished, rest []byte
	m.accept(func(take func(input)) {
		if unfinished = m.takeFrames(from, p.partial, take); len(unfinished) == 0 {
			rest = m.takeFrames(from, data, take)
		}
	})

	if len(unfinished) > 0 {
		return
	}
	if cap(p.partial) > maxScratch {
		p.partial = nil
	}
	p.partial = append(p.partial[:0], rest...)
}

// continueFrame moves the bytes that an unfinished frame lacks to partial, and returns the others. The frames behind it
// need no copy.
func (p *process) continueFrame(data []byte) (rest []byte) {
	if len(p.partial) == 0 {
		return data
	}

	n := min(max(protocol.HeaderSize-len(p.partial), 0), len(data))
	p.partial, data = append(p.partial, data[:n]...), data[n:]
	if len(p.partial) < protocol.HeaderSize {
		return data
	}

	// append grows a large slice by a quarter, and so touches five times the memory. The header alone is not trusted.
	whole := protocol.FrameSize(p.partial)
	n = int(min(whole-int64(len(p.partial)), int64(len(data))))
	if size := len(p.partial) + n; size > cap(p.partial) {
		p.partial = append(make([]byte, 0, min(4*int64(size), max(whole, maxScratch/4))), p.partial...)
	}
	p.partial = append(p.partial, data[:n]...)
	return data[n:]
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
