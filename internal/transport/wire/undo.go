package wire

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
	b = appendString(b, string(u.In))
	b = appendString(b, string(u.Out))
	b = append(b, byte(u.Outcome))
	b = appendString(b, u.Message)
	if b = appendString(b, u.Node); u.Key != "" {
		b = appendString(b, u.Key)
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
	r := Reader{b: b}
	u.In, u.Out, u.Outcome = r.bytes(), r.bytes(), Outcome(r.byte())
	u.Message, u.Node = string(r.bytes()), string(r.bytes())
	if r.err == nil && len(r.b) > 0 {
		u.Key = string(r.bytes())
	}

	if r.err == nil && (len(r.b) > 0 || u.Outcome > NeverRan) {
		r.err = ErrMalformed
	}
	return u, r.err
}
