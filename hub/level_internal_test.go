package hub

import (
	"bytes"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

func TestHubLevels(t *testing.T) {
	type survey struct {
		at    time.Duration
		heard map[string]uint8
		signs map[string]bool
	}
	stated, silent := map[string]uint8{"b": 3, "c": 3}, map[string]uint8{"b": 3, "c": 0}
	onlyB, signOfC := map[string]uint8{"b": 3}, map[string]bool{"c": true}

	for name, c := range map[string]struct {
		hubs    int
		logged  proto.Level
		surveys []survey
		want    levelVerdict
	}{
		"single":                 {1, 0, []survey{{}}, levelVerdict{agreed: 3}},
		"all have stated":        {3, 0, []survey{{0, stated, nil}}, levelVerdict{agreed: 3}},
		"one is not heard yet":   {3, 0, []survey{{0, onlyB, nil}}, levelVerdict{listening: true, undecided: true}},
		"one is away":            {3, 0, []survey{{listenFor, onlyB, nil}}, levelVerdict{}},
		"one is loading":         {3, 0, []survey{{listenFor, onlyB, map[string]bool{"c": false}}}, levelVerdict{listening: true, undecided: true}},
		"silent with a sign":     {3, 0, []survey{{0, silent, signOfC}}, levelVerdict{agreed: 2}},
		"silent, sign awaited":   {3, 0, []survey{{0, silent, nil}}, levelVerdict{undecided: true}},
		"silent without a sign":  {3, 0, []survey{{0, silent, nil}, {signWithin, silent, nil}}, levelVerdict{agreed: 1, first: []string{"c"}}},
		"slow start at level 2":  {3, 2, []survey{{0, silent, nil}, {ownCopyTimeout, silent, nil}}, levelVerdict{undecided: true}},
		"level 2 is remembered":  {3, 0, []survey{{0, silent, signOfC}, {time.Hour, onlyB, nil}}, levelVerdict{agreed: 2}},
		"level 1 is remembered":  {3, 0, []survey{{0, silent, nil}, {signWithin, silent, nil}, {time.Hour, onlyB, nil}}, levelVerdict{agreed: 1, first: []string{"c"}}},
		"upgraded":               {3, 0, []survey{{0, silent, nil}, {signWithin, silent, nil}, {time.Hour, stated, nil}}, levelVerdict{agreed: 3}},
		"rolled back":            {3, 0, []survey{{0, stated, nil}, {time.Hour, silent, signOfC}}, levelVerdict{agreed: 2}},
		"external, listening":    {0, 0, []survey{{0, onlyB, nil}}, levelVerdict{listening: true, undecided: true}},
		"external, old has left": {0, 0, []survey{{0, silent, signOfC}, {time.Hour, onlyB, nil}}, levelVerdict{agreed: 3}},
	} {
		start := time.Unix(1e9, 0)
		x := &hubLevels{name: "a", own: 3, configured: c.hubs, since: start, others: map[string]*otherHub{}}
		var got levelVerdict
		for _, s := range c.surveys {
			var peers []replica.Peer
			for hub, level := range s.heard {
				peers = append(peers, replica.Peer{Hub: hub, Level: level})
			}
			x.observe(start.Add(s.at), peers, s.signs, c.logged)
			got = x.verdict(start.Add(s.at))
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestLowerToFirstLevel(t *testing.T) {
	plain := taskqueue.Spec{ID: "a", Kind: "k"}
	traced := plain
	traced.SetTrace("00-1-2-01")
	entry := func(spec *taskqueue.Spec, write proto.Op) []byte {
		b := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: 7, Stamp: 1, Ack: 2, First: 3})
		b = proto.AppendOp(b, &proto.Op{Verb: proto.VerbTaskSubmit, Handle: 1, Req: 3, Val: taskqueue.AppendSpec(nil, spec, nil, nil)})
		return proto.AppendOp(proto.AppendOp(b, &write), &proto.Op{Verb: proto.VerbCounterAdd, Handle: 3, A: 1})
	}

	var log strings.Builder
	srv := &ledgerServer{log: slog.New(slog.NewTextHandler(&log, nil)), verdict: levelVerdict{first: []string{"h2"}}}
	e, err := proto.ParseEntry(entry(&traced, proto.Op{Verb: proto.VerbSpaceWrite, Handle: 2, Val: []byte("records")}))
	if err != nil {
		t.Fatal(err)
	}

	if got, want := srv.lowerToFirstLevel(e), entry(&plain, proto.Op{Verb: proto.VerbSpaceWrite}); !bytes.Equal(got, want) {
		t.Errorf("the log gets %q, want %q", got, want)
	}
	if !strings.Contains(log.String(), "without their traces: upgrade hub h2 first") {
		t.Errorf("the hub logs %q", &log)
	}
}
