package program

import (
	"bytes"
	"errors"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

var errMalformed = errors.New("program: malformed state")

// AppendBinary appends the machine's state to b.
func (m *Machine) AppendBinary(b []byte) []byte {
	w := protocol.Writer(b)
	w.Text(m.build)
	w.Uint(uint64(len(m.links)))
	for _, l := range m.links {
		w.Uint(uint64(l.session))
		w.Byte(byte(l.phase))
		w.Text(l.build)
		w.Uint(uint64(l.process))
		w.Bytes(l.backlog.Bytes())
		w.Uint(l.inFlight)
		w.Uint(l.owed)
	}

	if m.run == nil {
		return w
	}
	return m.run.AppendBinary(w)
}

// Restore replaces the state by one that AppendBinary wrote. After an error the machine is unusable.
func (m *Machine) Restore(state []byte) (err error) {
	r := protocol.Reader{Rest: state}
	*m = Machine{build: r.Text(), storage: m.storage}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		l := &link{
			session: machine.Session(r.Uint()), phase: phase(r.Byte()), build: r.Text(), process: uint32(r.Uint()),
			backlog: *bytes.NewBuffer(bytes.Clone(r.Bytes())), inFlight: r.Uint(), owed: r.Uint(),
		}
		if l.phase > draining {
			return errMalformed
		}
		l.heldUp = l.backlog.Len() > 0
		m.links = append(m.links, l)
	}

	processes, _ := m.Count()
	if r.Failed || processes > 0 && len(r.Rest) == 0 {
		return errMalformed
	}
	if len(r.Rest) == 0 {
		return nil
	}
	if m.run, err = coordinator.Restore(r.Rest, m.enqueue); err != nil {
		return err
	}
	if processes == 0 && !m.IsState() {
		return errMalformed
	}
	m.configureRun()
	return nil
}
