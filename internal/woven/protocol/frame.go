package protocol

// HeaderSize is the size of a frame's header: the length of the rest, least significant byte first.
const HeaderSize = 4

// MaxFrame is the greatest size of a frame, in bytes.
const MaxFrame = 1<<31 - 1

// FrameSize returns the size, header included, of the frame that begins with header.
func FrameSize(header []byte) int64 {
	return HeaderSize + (int64(header[0]) | int64(header[1])<<8 | int64(header[2])<<16 | int64(header[3])<<24)
}

// Append appends the frame of m to b.
func (m *Message) Append(b []byte) []byte {
	start := len(b)
	w := Writer(append(b, 0, 0, 0, 0, byte(m.Kind)))
	w.Uint(uint64(m.Process))
	w.Uint(m.Count)
	w.key(m.Key)
	w.Bool(m.Write)
	w.Byte(byte(m.Needs))
	w.goroutines(m.Seen)
	w.goroutines(m.Starts)

	w.Uint(uint64(len(m.Finished)))
	for _, id := range m.Finished {
		w.Uint(id)
	}
	w.Uint(uint64(len(m.Releases)))
	for _, release := range m.Releases {
		w.key(release.Key)
		w.Bool(release.KeepRead)
		w.Byte(byte(release.Meets))
	}
	w.Bytes(m.Body)

	// Older hubs and builds can read a frame that ends here.
	if len(m.Checkpoints) > 0 {
		w.goroutines(m.Checkpoints)
	}

	length := len(w) - start - HeaderSize
	for i := range HeaderSize {
		w[start+i] = byte(length >> (8 * i))
	}
	return w
}

// Parse sets m from one whole frame and reports whether the frame was well formed. The bodies in
// m point into the frame.
func (m *Message) Parse(frame []byte) bool {
	if len(frame) < HeaderSize || FrameSize(frame) != int64(len(frame)) {
		return false
	}

	r := Reader{Rest: frame[HeaderSize:]}
	*m = Message{
		Kind: Kind(r.Byte()), Process: uint32(r.Uint()), Count: r.Uint(),
		Key: r.key(), Write: r.Bool(), Needs: Needs(r.Byte()),
		Seen: r.goroutines(), Starts: r.goroutines(),
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		m.Finished = append(m.Finished, r.Uint())
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		m.Releases = append(m.Releases, Release{Key: r.key(), KeepRead: r.Bool(), Meets: Needs(r.Byte())})
	}
	m.Body = r.Bytes()
	if len(r.Rest) > 0 {
		if m.Checkpoints = r.goroutines(); m.Checkpoints == nil {
			return false
		}
	}

	return !r.Failed && len(r.Rest) == 0 && m.Kind >= Welcome && m.Kind <= Role
}

func (w *Writer) key(k Key) {
	w.Uint(k.Object)
	w.Uint(k.Offset)
}

func (r *Reader) key() Key { return Key{Object: r.Uint(), Offset: r.Uint()} }

func (w *Writer) goroutines(list []Goroutine) {
	w.Uint(uint64(len(list)))
	for _, g := range list {
		w.Uint(g.ID)
		w.Uint(uint64(g.To))
		w.Bool(g.Pinned)
		w.Text(g.Name)
		w.Bytes(g.Body)
	}
}

func (r *Reader) goroutines() (list []Goroutine) {
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		list = append(list, Goroutine{ID: r.Uint(), To: uint32(r.Uint()), Pinned: r.Bool(), Name: r.Text(), Body: r.Bytes()})
	}
	return list
}
