package coordinator

// This file decides which processes a frame wakes, and counts the frames.

import "github.com/distgear/distgear/internal/woven/protocol"

// Traffic is what has passed through a Machine since it was made or restored.
type Traffic struct {
	In, Out Flow // from and to all processes

	// Wakes is the number of times that a process had to be sent its frames at once.
	Wakes uint64
}

// A Flow is the traffic in one direction.
type Flow struct{ Frames, Bytes uint64 }

func (f *Flow) add(frame []byte) {
	f.Frames++
	f.Bytes += uint64(len(frame))
}

// Traffic returns the counts so far. They stay after the end of the run.
func (m *Machine) Traffic() Traffic { return m.traffic }

// wake has all frames sent that were kept back for the processes of a commit's list.
func (m *Machine) wake(numbers []uint64) {
	for _, number := range numbers {
		if p := m.find(uint32(number)); p != nil {
			m.wakeProcess(p)
		}
	}
}

func (m *Machine) wakeProcess(p *process) { m.sendFrame(p, nil, false) }

// setListening applies the Needs of a commit.
func (m *Machine) setListening(p *process, needs protocol.Needs) {
	switch needs {
	case protocol.Listen:
		p.listens = true
		m.wakeProcess(p)
	case protocol.StopListening:
		p.listens = false
	default: // the commit leaves that as it is
	}
}

func (m *Machine) emit(to uint32, frame []byte, mayWait bool) {
	if len(frame) > 0 {
		m.traffic.Out.add(frame)
	}
	if !mayWait {
		m.traffic.Wakes++
	}
	m.output(to, frame, mayWait)
}
