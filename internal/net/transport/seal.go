package transport

import (
	"errors"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Two endpoints that have a key in common seal all frames of each message together. So whatever a command or a
// report comes to carry is covered, and a batch costs one encryption. Only the header stays readable.
//
// A link to any other endpoint is plain. An endpoint that seals starts no command with values on such a link. It
// still answers the commands that arrive there: their source has chosen to work without encryption.

// ErrNoKey is the error of a command that was not sent because its destination could not open it.
var ErrNoKey = errors.New("link: the destination has none of this endpoint's keys")

// Sealing connects an endpoint to the keys of its node. With a nil Keys the other fields are not used.
type Sealing struct {
	Keys *seal.Ring
	// KeyFor returns a key that a peer is known to have too, or nil. It must be quick, and not call the endpoint.
	KeyFor func(ID) *seal.Key
	// HasNoValues reports whether a command may travel on a plain link.
	HasNoValues func(*wire.Command) bool
}

// sealingKey returns the key for the link's next message, or nil if the link is plain. A link that has had a key
// never becomes plain again, because its buffer may hold values.
func (l *link) sealingKey() *seal.Key {
	s := &l.endpoint.cfg.Sealing
	if s.Keys == nil || l.to == Hub {
		return nil
	}

	if k := s.KeyFor(l.to); k != nil {
		l.key.Store(k)
		return k
	}
	return l.key.Load()
}

// KeyFor returns the key of the messages to a peer, or nil if they are plain.
func (e *Endpoint) KeyFor(to ID) *seal.Key {
	if e.cfg.Sealing.Keys == nil {
		return nil
	}
	return e.linkTo(to).sealingKey()
}

// WithheldKey returns the ID of the key that this endpoint seals with, if the reply to the command will be plain.
// Otherwise it returns "". Such a reply must not have the values of other commands.
func (in *Inbound) WithheldKey() sealed.KeyID {
	if in.box.link.sealingKey() != nil {
		return ""
	}
	return in.box.endpoint.cfg.Sealing.Keys.First().ID()
}

// wouldExpose reports whether a command must not be sent on the link.
func (l *link) wouldExpose(c *wire.Command) bool {
	s := &l.endpoint.cfg.Sealing
	return s.Keys.First() != nil && l.to != Hub && l.key.Load() == nil && l.sealingKey() == nil && !s.HasNoValues(c)
}

// sealMessage returns a message as it travels to the link's peer.
func (l *link) sealMessage(data []byte) []byte {
	k := l.sealingKey()
	if k == nil {
		return data
	}

	header := l.endpoint.header
	b := append(make([]byte, 0, len(data)+sealed.Overhead), header...)
	return k.AppendSealed(b, data[len(header):], messagePlace(header, l.to))
}

// openMessage is the inverse of sealMessage for a message to an endpoint. The key is nil for a plain message.
func (e *Endpoint) openMessage(data []byte, to ID) ([]byte, *seal.Key, error) {
	header, frames := wire.SplitHeader(data)
	if !sealed.Is(frames) {
		return data, nil, nil
	}

	b := append(make([]byte, 0, len(data)-sealed.Overhead), header...)
	return e.cfg.Sealing.Keys.AppendOpened(b, frames, messagePlace(header, to))
}

func messagePlace(header []byte, to ID) seal.Place { return seal.Message(string(header) + to.String()) }

func (e *Endpoint) warnUnopened(data []byte, err error) {
	e.unopenedOnce.Do(func() {
		r, _ := wire.Read(data) // openMessage has found its header
		e.cfg.Logger.Warn("dropped an encrypted message (logged once)", "from", string(r.Name), "err", err)
	})
}
