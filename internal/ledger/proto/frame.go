package proto

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// A frame is what the ledger sends to a session:
//
//	frame  = version type epoch stamp applied first output* [trailer]
//	output = code handle req num aux key val
//
// Integers are uvarints; key and val are a uvarint length and as many bytes. A frame that is Full has the byte 0xff instead
// of outputs.

// FrameType is the second byte of a frame.
type FrameType uint8

// The types of frames.
const (
	FrameOutputs FrameType = 1 + iota // outputs for a session, and which of its operations were applied
	FrameOver                         // the session is over, or there never was one
	FrameAnswer                       // answers the EntryRead that has the same Stamp
)

// Frame is the head of a frame. Next returns the outputs that follow it.
type Frame struct {
	Type    FrameType
	Epoch   uint64 // of the writer
	Stamp   uint64 // the latest Stamp of the session's entries that the log contains
	Applied uint64 // number of the last operation of the session that was applied
	First   uint64 // number of the first output
	Full    bool   // the hub's disk is full and the log accepts nothing; such a frame has no outputs

	outputs []byte // encoded outputs that Next has not returned
}

// Output is one message of the ledger to a session: the answer to the request Req or, if Req is 0, news about the object
// that the session calls Handle. The method of the object's machine that causes an output documents what it means.
type Output struct {
	Code   machine.Code
	Handle uint64
	Req    uint64
	Num    uint64
	Aux    uint64
	Key    []byte
	Val    []byte
	Local  any    // the value itself instead of Val, where the ledger is in the same process
	Str    string // Val as a string, for AppendOutput: so the ledger need not copy the strings that it keeps
}

// fullMark is what a frame that is Full has instead of outputs.
const fullMark = 0xff

// AppendFrame appends the head of a frame.
func AppendFrame(b []byte, f *Frame) []byte {
	b = append(b, Version, byte(f.Type))
	b = binary.AppendUvarint(b, f.Epoch)
	b = binary.AppendUvarint(b, f.Stamp)
	b = binary.AppendUvarint(b, f.Applied)
	b = binary.AppendUvarint(b, f.First)
	if f.Full {
		b = append(b, fullMark)
	}
	return b
}

// AppendOutput appends an output to a frame.
func AppendOutput(b []byte, o *Output) []byte {
	b = append(b, byte(o.Code))
	b = binary.AppendUvarint(b, o.Handle)
	b = binary.AppendUvarint(b, o.Req)
	b = binary.AppendUvarint(b, o.Num)
	b = binary.AppendUvarint(b, o.Aux)
	b = binenc.AppendBytes(b, o.Key)
	if o.Str != "" {
		return binenc.AppendBytes(b, o.Str)
	}
	return binenc.AppendBytes(b, o.Val)
}

// ParseFrame parses the head of a frame. Next returns the outputs.
func ParseFrame(b []byte) (f Frame, err error) {
	if len(b) < 2 || b[0] != Version {
		return f, ErrMalformed
	}
	f.Type = FrameType(b[1])

	r := binenc.NewReader(b[2:])
	f.Epoch, f.Stamp, f.Applied, f.First = r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()
	f.outputs = r.Rest()
	if len(f.outputs) == 1 && f.outputs[0] == fullMark {
		f.Full, f.outputs = true, nil
	}

	if r.Bad() || f.Type < FrameOutputs || f.Type > FrameAnswer {
		return f, ErrMalformed
	}
	return f, nil
}

// Next parses the next output into o, whose Key and Val point into the frame. It returns false at the end, and at a
// malformed output.
func (f *Frame) Next(o *Output) bool {
	if len(f.outputs) == 0 {
		return false
	}

	r := binenc.NewReader(f.outputs)
	*o = Output{Code: machine.Code(r.Byte()), Handle: r.Uvarint(), Req: r.Uvarint(), Num: r.Uvarint(), Aux: r.Uvarint()}
	o.Key, o.Val = r.Bytes(), r.Bytes()
	f.outputs = r.Rest()
	return !r.Bad()
}
