package catalogue

// This file writes and reads entries. Numbers are varints, and a text follows its length.

// Entry returns the entry that states the fact.
func (f Fact) Entry() string { return number(uint64(f.Subject)) + text(f.Name) + text(f.Value) }

// Entry returns the entry that makes the definition.
func (d *Definition) Entry() string {
	var foreign uint64
	if d.Foreign {
		foreign = 1
	}

	entry := []byte(number(uint64(ofType)) + text(d.Name) + number(uint64(d.Kind)) + number(d.Size) + text(d.Key) + text(d.Elem) + number(foreign))
	for _, f := range d.Fields {
		entry = append(entry, text(f.Name)+text(f.Type)...)
	}
	return string(entry)
}

func number(n uint64) string {
	var encoded []byte
	for ; n >= 0x80; n >>= 7 {
		encoded = append(encoded, byte(n)|0x80)
	}
	return string(append(encoded, byte(n)))
}

func text(s string) string { return number(uint64(len(s))) + s }

type reader struct {
	rest   string
	failed bool
}

func (r *reader) isDone() bool { return r.rest == "" && !r.failed }

func (r *reader) number() (n uint64) {
	for i := range len(r.rest) {
		if n |= uint64(r.rest[i]&0x7f) << (7 * i); r.rest[i] < 0x80 {
			r.rest = r.rest[i+1:]
			return n
		}
	}
	r.rest, r.failed = "", true
	return 0
}

func (r *reader) text() (s string) {
	if length := r.number(); length <= uint64(len(r.rest)) {
		s, r.rest = r.rest[:length], r.rest[length:]
	} else {
		r.rest, r.failed = "", true
	}
	return s
}

func (r *reader) definition() Definition {
	d := Definition{Name: r.text(), Kind: Kind(r.number()), Size: r.number(), Key: r.text(), Elem: r.text(), Foreign: r.number() != 0}
	for r.rest != "" {
		d.Fields = append(d.Fields, Field{r.text(), r.text()})
	}
	return d
}
