package membership

import (
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/membership/members"
)

// Update is a part of the view in the compact form, which the hub publishes on UpdateSubject and
// returns for a compact ViewRequest. Every node decodes every change, so a fleet that starts decodes
// millions; as JSON they would take five times the bytes and twenty times the time.
//
// The encoding is updateFormat; Hub, Term, Version and Whole; and the changes with their count.
// Members mostly have the same labels and kinds, so each such set is encoded once in an update, and
// the decoded members share it.
type Update struct {
	Hub     uint64
	Term    uint64
	Version uint64 // of the view after the changes
	Whole   bool   // Changes lists all members, and their versions mean nothing
	Changes []Change
}

// Change is a members.Changed, as far as nodes need it.
type Change struct {
	Version uint64
	Dropped bool
	Member  *members.Member
}

// updateFormat is the first byte of an Update. No JSON begins with it.
const updateFormat = 1

// minChangeSize is a lower bound of the bytes of an encoded change.
const minChangeSize = 16

var errMalformedUpdate = errors.New("malformed update of the view")

// Encode returns the bytes that ParseUpdate reads.
func (u *Update) Encode() []byte {
	b := append(make([]byte, 0, 128+64*len(u.Changes)), updateFormat)
	for _, n := range []uint64{u.Hub, u.Term, u.Version} {
		b = binary.AppendUvarint(b, n)
	}
	b = binary.AppendUvarint(binenc.AppendBool(b, u.Whole), uint64(len(u.Changes)))

	labels, kinds := setEncoder{}, setEncoder{}
	var set []byte
	for _, c := range u.Changes {
		m := c.Member
		b = binenc.AppendBool(binary.AppendUvarint(b, u.Version-c.Version), c.Dropped)
		b = binary.AppendUvarint(binary.LittleEndian.AppendUint64(b, m.Life), m.Incarnation)
		b = binenc.AppendBytes(binenc.AppendBytes(append(b, byte(m.State)), m.Name), m.Reason)
		b = binary.AppendUvarint(binary.AppendVarint(b, m.Since.Unix()), uint64(m.Since.Nanosecond()))

		set = appendLabels(set[:0], m.Labels)
		b = labels.append(b, set)
		set = appendProgram(set[:0], program{m.Version, m.Kinds})
		b = appendLoad(kinds.append(b, set), &m.Load)
	}
	return b
}

// ParseUpdate decodes an update. The result does not refer to data.
func ParseUpdate(data []byte) (Update, error) {
	r := binenc.NewReader(data)
	u := readUpdateHead(&r)
	u.Changes = make([]Change, r.Count(minChangeSize))

	var labels []map[string]string
	var programs []program
	for i := range u.Changes {
		m := new(members.Member)
		u.Changes[i] = Change{Version: u.Version - r.Uvarint(), Dropped: r.Bool(), Member: m}
		m.Life, m.Incarnation = r.Fixed64(), r.Uvarint()
		m.State, m.Name, m.Reason = members.State(r.Byte()), r.Text(), r.Text()
		m.Since = time.Unix(r.Varint(), int64(r.Uint(uint64(time.Second)-1))).UTC()

		m.Labels = readSet(&r, &labels, readLabels)
		p := readSet(&r, &programs, readProgram)
		m.Version, m.Kinds, m.Load = p.version, p.kinds, readLoad(&r)
	}

	if !r.End() {
		return Update{}, errMalformedUpdate
	}
	return u, nil
}

// readUpdateHead reads all of an update but its changes.
func readUpdateHead(r *binenc.Reader) Update {
	if r.Byte() != updateFormat {
		r.Fail()
	}
	return Update{Hub: r.Uvarint(), Term: r.Uvarint(), Version: r.Uvarint(), Whole: r.Bool()}
}

// setEncoder numbers the distinct sets of an update, by their encodings.
type setEncoder map[string]uint64

// append appends the number of a set, and the set itself if it is new.
func (e setEncoder) append(b, set []byte) []byte {
	if number, ok := e[string(set)]; ok {
		return binary.AppendUvarint(b, number)
	}

	number := uint64(len(e))
	e[string(set)] = number
	return append(binary.AppendUvarint(b, number), set...)
}

// readSet reads what setEncoder.append wrote. known holds the sets so far.
func readSet[T any](r *binenc.Reader, known *[]T, read func(*binenc.Reader) T) T {
	number := r.Uint(uint64(len(*known)))
	if number == uint64(len(*known)) {
		*known = append(*known, read(r))
	}
	return (*known)[number]
}

func appendLabels(b []byte, labels map[string]string) []byte {
	b = binary.AppendUvarint(b, uint64(len(labels)))
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		b = binenc.AppendBytes(binenc.AppendBytes(b, key), labels[key])
	}
	return b
}

func readLabels(r *binenc.Reader) (labels map[string]string) {
	for range r.Count(2) {
		if labels == nil {
			labels = map[string]string{}
		}
		key := r.Text()
		labels[key] = r.Text()
	}
	return labels
}

// program is what the members that run the same program have in common.
type program struct {
	version string
	kinds   []string
}

func appendProgram(b []byte, p program) []byte {
	b = binary.AppendUvarint(binenc.AppendBytes(b, p.version), uint64(len(p.kinds)))
	for _, kind := range p.kinds {
		b = binenc.AppendBytes(b, kind)
	}
	return b
}

func readProgram(r *binenc.Reader) program {
	p := program{version: r.Text()}
	for range r.Count(1) {
		p.kinds = append(p.kinds, r.Text())
	}
	p.kinds = slices.Clip(p.kinds) // members share it
	return p
}

func appendLoad(b []byte, l *members.Load) []byte {
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(l.CPU))
	b = binary.AppendUvarint(binary.AppendUvarint(b, l.Memory), l.MemoryTotal)
	b = binary.AppendUvarint(binary.AppendVarint(b, int64(l.InFlight)), uint64(len(l.Kinds)))
	for kind, count := range l.Kinds {
		b = binary.AppendVarint(binenc.AppendBytes(b, kind), int64(count))
	}
	return b
}

func readLoad(r *binenc.Reader) members.Load {
	l := members.Load{CPU: math.Float64frombits(r.Fixed64()), Memory: r.Uvarint(), MemoryTotal: r.Uvarint(), InFlight: int(r.Varint())}
	for range r.Count(2) {
		if l.Kinds == nil {
			l.Kinds = map[string]int{}
		}
		kind := r.Text()
		l.Kinds[kind] = int(r.Varint())
	}
	return l
}
