package wire

import "encoding/binary"

// directSlot marks a report that is a frame about a direct connection; its generation says which.
// Older endpoints ignore it, as they do traceSlot, and so never connect directly.
const directSlot = traceSlot - 1

// The types of those frames after parsing. They are never a frame's first byte.
const (
	TOffer  Type = 0x80 + iota // Input is an offer of a direct connection
	TSwitch                    // all further messages come over the connection that Input names
	TResent                    // the rest of the message was sent directly before, with the number Gen
)

// AppendOffer appends a TOffer frame.
func AppendOffer(b, offer []byte) []byte { return appendDirect(b, TOffer, offer) }

// AppendSwitch appends a TSwitch frame.
func AppendSwitch(b, connection []byte) []byte { return appendDirect(b, TSwitch, connection) }

// AppendResent appends a TResent frame, which must be the first of its message.
func AppendResent(b []byte, number uint64) []byte {
	return appendDirect(b, TResent, binary.LittleEndian.AppendUint64(nil, number))
}

func appendDirect(b []byte, t Type, payload []byte) []byte {
	return AppendReport(b, directSlot, uint64(t), &Report{Payload: payload})
}

// convertDirect turns a report for directSlot into the frame that it stands for. A frame that a later
// release defines stays a report, which matches no slot and is ignored.
func convertDirect(f *Frame) {
	switch payload := f.Report.Payload; {
	case f.Gen == uint64(TOffer) || f.Gen == uint64(TSwitch):
		*f = Frame{Type: Type(f.Gen), Input: payload}
	case f.Gen == uint64(TResent) && len(payload) == 8:
		*f = Frame{Type: TResent, Gen: binary.LittleEndian.Uint64(payload)}
	}
}
