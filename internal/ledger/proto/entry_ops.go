package proto

// Unparsed returns the end of an entry: the operations that Next has not returned, and what follows them.
// Without that end, the entry is one that has fewer operations.
func (e *Entry) Unparsed() []byte { return e.ops }
