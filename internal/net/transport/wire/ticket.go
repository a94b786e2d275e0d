package wire

import "strings"

// ticketSlot marks a report that carries Command.Ticket of the command after it. Older endpoints ignore it, as they
// do traceSlot.
const ticketSlot = directSlot - 3

// Ticket is what a command says about limits: the name of the ticket that has leave for it, and the key that limits
// per key go by. Either may be empty. It is one text, because most commands have neither.
type Ticket string

// NewTicket returns the Ticket with a name, which has no NUL, and a key.
func NewTicket(name, key string) Ticket {
	if name == "" && key == "" {
		return ""
	}
	return Ticket(name + "\x00" + key)
}

// Name returns the name of the ticket.
func (t Ticket) Name() string {
	name, _, _ := strings.Cut(string(t), "\x00")
	return name
}

// Key returns the key.
func (t Ticket) Key() string {
	_, key, _ := strings.Cut(string(t), "\x00")
	return key
}

// appendTicket appends the frame that precedes a command with a Ticket, and precedes its other such frames too.
func appendTicket(b []byte, t Ticket) []byte {
	return AppendReport(b, ticketSlot, 0, &Report{Payload: []byte(t)})
}
