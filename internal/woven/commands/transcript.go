package commands

// This file compares the output of a command that starts again with what the program has already read.

// A Transcript stands for the bytes of one stream that the program has got. Its zero value has none.
type Transcript struct {
	passed   digest
	repeated digest // of the present attempt, as far as passed reaches
}

// A digest is the length of some bytes and their FNV-1a hash, which does not depend on the pieces in which they came.
type digest struct {
	length int
	hash   uint64
}

func (d *digest) add(data []byte) {
	const basis, prime = 14695981039346656037, 1099511628211

	hash := d.hash ^ basis
	for _, b := range data {
		hash = (hash ^ uint64(b)) * prime
	}
	d.length, d.hash = d.length+len(data), hash^basis
}

// Pass notes that the program gets further bytes.
func (t *Transcript) Pass(data []byte) {
	t.passed.add(data)
	t.repeated = t.passed
}

// Restart precedes the output of a new attempt.
func (t *Transcript) Restart() { t.repeated = digest{} }

// IsBehind reports whether the attempt has printed less than the program has got.
func (t *Transcript) IsBehind() bool { return t.repeated.length < t.passed.length }

// Skip takes the attempt's next bytes, and returns those that are new to the program. It reports false once the
// attempt has proved to differ from what the program has got.
func (t *Transcript) Skip(data []byte) (fresh []byte, isSame bool) {
	known := min(len(data), t.passed.length-t.repeated.length)
	t.repeated.add(data[:known])
	return data[known:], t.IsBehind() || t.repeated == t.passed
}
