package machine

// A DigestSink is a Sink that hashes a state instead of storing it. Replicas divide a state into different parts,
// so it hashes only the first part, the head, and the elements that are reported to it one by one.
type DigestSink interface {
	Sink

	// Element adds an element, in any order. place is its position if its bytes do not show that, and else 0.
	Element(place uint64, element []byte)
}

// ReportElement passes an element that was just encoded to sink, if that is a DigestSink.
func ReportElement(sink Sink, place uint64, element []byte) {
	if digest, ok := sink.(DigestSink); ok && len(element) > 0 {
		digest.Element(place, element)
	}
}
