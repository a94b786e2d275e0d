package wire

import "github.com/distgear/distgear/internal/base/binenc"

// UndoInput is the input of a command with the flag Undo. It describes the attempt to be undone.
type UndoInput struct {
	In, Out []byte // payloads; Out is empty unless the outcome is OK
	Outcome Outcome
	Message string // of the error; empty when there was none
	Node    string // where the attempt ran
	Key     string // overrides the command's key if another run made the attempt
}

// AppendUndo appends u: in out outcome message node, and key if there is one.
func AppendUndo(b []byte, u *UndoInput) []byte {
	b = binenc.AppendBytes(b, u.In)
	b = binenc.AppendBytes(b, u.Out)
	b = append(b, byte(u.Outcome))
	b = binenc.AppendBytes(b, u.Message)
	if b = binenc.AppendBytes(b, u.Node); u.Key != "" {
		b = binenc.AppendBytes(b, u.Key)
	}
	return b
}

// KeyOf returns the key that a command's handler sees: UndoInput.Key if the command undoes an attempt
// of another run, and otherwise c.Key.
func KeyOf(c *Command) string {
	if c.Flags&Undo != 0 {
		if u, err := ParseUndo(c.Input); err == nil && u.Key != "" {
			return u.Key
		}
	}
	return c.Key
}

// ParseUndo is the inverse of AppendUndo; In and Out point into b.
func ParseUndo(b []byte) (u UndoInput, err error) {
	r := binenc.NewLenientReader(b)
	u.In, u.Out, u.Outcome = r.Bytes(), r.Bytes(), Outcome(r.Byte())
	u.Message, u.Node = r.Text(), r.Text()
	if len(r.Rest()) > 0 {
		u.Key = r.Text()
	}

	if !r.End() || u.Outcome > NeverRan {
		return u, ErrMalformed
	}
	return u, nil
}
