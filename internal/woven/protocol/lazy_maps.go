package protocol

// This file is what a copy and its hub say about a lazy map, of which the copy has only some entries.
//
// The hub does not know which. It sends RecordStale in place of RecordEntries, and the copy asks for what it
// needs. So a copy forgets entries without a message, and the hub keeps nothing for each key and copy.

// LazyEntries is the length from which a map is lazy in all copies that hold it, for as long as they do. The copy
// that has made it so long gets no notice, so all builds and hubs must agree on the number.
const LazyEntries = 512

// LongIdentity is the number of bytes of an identity that the hub is sure to return as it got them.
const LongIdentity = 4096

// A Query says what a RecordQuery asks for.
//
// Scans begin with the cursor 0, and go on with that of each answer until it is 0 again. They meet each entry
// once that exists all the while, and the others once at most.
type Query = byte

// The values of a Query.
const (
	QueryKeys    Query = iota // the entries of some identities, each given as Bytes
	QueryEntries              // a scan for entries
	QueryDigests              // a scan for the Digest of each
)

// ID returns the bytes that are equal exactly for equal keys.
func (e Entry) ID() []byte {
	if len(e.Identity) > 0 {
		return e.Identity
	}
	return e.Key
}

// DigestSize is the length of a Digest.
const DigestSize = 8

// Digest returns well-mixed bytes for the identity of a key. A collision costs a query, and nothing else.
func Digest(identity []byte) (digest [DigestSize]byte) {
	sum := uint64(1)
	for _, b := range identity[:min(len(identity), LongIdentity)] {
		sum = (sum ^ uint64(b)) * 0x9e3779b97f4a7c15
		sum ^= sum >> 29
	}
	sum *= 0xbf58476d1ce4e5b9
	sum ^= sum >> 32

	for i := range digest {
		digest[i] = byte(sum >> (8 * i))
	}
	return digest
}
