package protocol

import (
	"encoding/hex"
	"math"
	"reflect"
	"testing"
)

func fullMessage() Message {
	return Message{
		Kind: Commit, Process: 3, Count: 300, Key: Key{Object: 5, Offset: 8}, Write: true, Needs: CanSend, Body: []byte("b"),
		Seen:     []Goroutine{{ID: 1, Name: "f"}},
		Starts:   []Goroutine{{ID: 2, To: 4, Pinned: true, Name: "g", Body: []byte("c")}},
		Finished: []uint64{6, 7},
		Releases: []Release{{Key: Key{Object: 9, Offset: 1}, KeepRead: true, Meets: Everything}},
	}
}

func TestMessage_RoundTrip(t *testing.T) {
	messages := []Message{fullMessage(), {Kind: End, Process: math.MaxUint32, Count: math.MaxUint64, Body: make([]byte, 1<<24)}}
	for kind := Welcome; kind <= Role; kind++ {
		messages = append(messages, Message{Kind: kind})
	}
	for i, want := range messages {
		got := fullMessage()
		if frame := want.Append([]byte("ab"))[2:]; !got.Parse(frame) || !reflect.DeepEqual(got, want) {
			t.Errorf("message %d has changed", i)
		}
	}
}

// Ledgers contain frames, so their bytes never change.
func TestMessage_StoredBytes(t *testing.T) {
	const want = "21000000" + "0403ac0205080110" + "01010000016600" + "0102040101670163" + "020607" + "01090101ff" + "0162"
	m := fullMessage()
	if got := hex.EncodeToString(m.Append(nil)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestMessage_CheckpointsFollowTheBody(t *testing.T) {
	m := fullMessage()
	want := hex.EncodeToString(m.Append(nil)[HeaderSize:]) + "02" + "08000001680164" + "080001000165"
	m.Checkpoints = []Goroutine{{ID: 8, Name: "h", Body: []byte("d")}, {ID: 8, Pinned: true, Body: []byte("e")}}
	frame := m.Append(nil)
	if got := hex.EncodeToString(frame[HeaderSize:]); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}

	var parsed Message
	if !parsed.Parse(frame) || !reflect.DeepEqual(parsed, m) {
		t.Errorf("parsed %+v", parsed)
	}
	if parsed.Parse(framed(frame[HeaderSize : len(frame)-1])) {
		t.Error("accepted a part of a checkpoint")
	}
}

func TestParse_RefusesMalformedFrames(t *testing.T) {
	m := fullMessage()
	whole := m.Append(nil)
	payload := whole[HeaderSize:]
	frames := [][]byte{nil, whole[:3], whole[:9], framed(append(payload, 0)), (&Message{}).Append(nil), (&Message{Kind: 255}).Append(nil)}
	for n := range payload {
		frames = append(frames, framed(payload[:n]))
	}
	for _, frame := range frames {
		if m.Parse(frame) {
			t.Errorf("accepted %x", frame)
		}
	}
}

func TestID_NamesItsMaker(t *testing.T) {
	if got := Maker(ID(7, 1<<makerShift-1)); got != 7 {
		t.Errorf("the maker is %d", got)
	}
}

func FuzzParse(f *testing.F) {
	seed := fullMessage()
	f.Add(seed.Append(nil)[HeaderSize:])
	f.Fuzz(func(t *testing.T, payload []byte) {
		var first, second Message
		if first.Parse(framed(payload)) && (!second.Parse(first.Append(nil)) || !reflect.DeepEqual(first, second)) {
			t.Errorf("%+v became %+v", first, second)
		}
	})
}

func framed(payload []byte) []byte {
	n := len(payload)
	return append([]byte{byte(n), byte(n >> 8), byte(n >> 16), byte(n >> 24)}, payload...)
}
