package jobs

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/distgear/distgear/internal/program/sshconn"
)

// A job keeps the agent that has started it, and its user may have upgraded since. These are the forms of release 0.4.0.
func TestFrames_StayAsEarlierJobsKnowThem(t *testing.T) {
	var sent bytes.Buffer
	wire, _ := sshconn.Accept(nil, &sent)
	_ = wire.Send(sshconn.KindBeat, []byte("x"))
	for _, k := range []sshconn.Kind{sshconn.KindFails, kindRequest, kindData, kindStdout, kindStderr, kindPosition, kindStatus, kindNote, kindFinished} {
		sent.WriteByte(byte(k))
	}
	if want := "\ndistgear-host serves\n\x00\x01\x00\x00\x00x\x01\x10\x11\x12\x13\x14\x15\x16\x17"; sent.String() != want {
		t.Errorf("the frames are %q, want %q", &sent, want)
	}

	const asked = `{"op":"follow","name":"n","id":"i","from":[1,2],"tail":3,"killAfter":4,"hosts":["h"],"paths":["p"]}`
	const answered = `{"id":"i","name":"n","command":["c"],"machine":"m","folder":"/f","dir":"/d","started":"2027-01-02T03:04:05Z",` +
		`"state":"done","cause":"c","exit":0,"ended":"2027-01-02T03:04:06Z","progress":{},"absent":{"h":"why"}}`
	for text, value := range map[string]any{asked: &request{}, answered: &Status{}} {
		err := json.Unmarshal([]byte(text), value)
		if again, _ := json.Marshal(value); err != nil || string(again) != text {
			t.Errorf("%s has become %s: %v", text, again, err)
		}
	}
}
