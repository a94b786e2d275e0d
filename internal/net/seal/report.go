package seal

import (
	"fmt"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// textPlace is the place of all texts. The ledger copies them into lists and events.
var textPlace = Place{what: 't'}

// SealText seals as much of a text as the ledger would keep of it. The empty text stays empty.
func (k *Key) SealText(text string) string {
	if k == nil || text == "" {
		return text
	}
	return sealed.AsText(k.Seal([]byte(taskqueue.ShortenMessage(text)), textPlace))
}

// OpenText is the inverse of SealText. It returns a placeholder for a text that does not open.
func (r *Ring) OpenText(text string) string {
	if !sealed.IsText(text) {
		return text
	}
	value := sealed.FromText(text)
	if value == nil { // an older hub has cut it off
		return "(sealed)"
	}

	plain, err := r.Open(value, textPlace)
	if err != nil {
		return sealed.Placeholder(sealed.KeyOf(value))
	}
	return string(plain)
}

// SealError returns an error that has e sealed as its only identity. Its flags stay readable.
func (k *Key) SealError(e *wire.Error, at Place) *wire.Error {
	if k == nil || e == nil {
		return e
	}
	whole := string(k.Seal(wire.AppendError(nil, e), at))
	return &wire.Error{Message: sealed.Placeholder(k.id), Chain: []string{whole}, Flags: e.Flags &^ wire.HasProgress}
}

// OpenError is the inverse of SealError. For an error that does not open it returns one that says so.
func (r *Ring) OpenError(e *wire.Error, at Place) *wire.Error {
	if e == nil || len(e.Chain) != 1 || !sealed.Is(e.Chain[0]) {
		return e
	}

	b, err := r.Open([]byte(e.Chain[0]), at)
	if err == nil {
		var opened *wire.Error
		if opened, err = wire.ParseError(b); err == nil {
			return opened
		}
	}

	unread := fault.Report(fmt.Errorf("its error cannot be read: %w", err)).Error
	unread.Flags = e.Flags
	return unread
}

// SealReport returns a report with its result and its error sealed.
func (k *Key) SealReport(rep wire.Report, at Place) wire.Report {
	if len(rep.Payload) > 0 {
		rep.Payload = k.Seal(rep.Payload, at)
	}
	rep.Error = k.SealError(rep.Error, at)
	return rep
}

// OpenReport is the inverse of SealReport. Its error means that the result does not open.
func (r *Ring) OpenReport(rep wire.Report, at Place) (_ wire.Report, err error) {
	rep.Error = r.OpenError(rep.Error, at)
	rep.Payload, err = r.Open(rep.Payload, at)
	return rep, err
}
