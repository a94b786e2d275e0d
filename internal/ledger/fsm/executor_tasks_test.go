package fsm

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// newTasksLedger returns a runsLedger whose executor is a user's.
func newTasksLedger(t *testing.T, level proto.Level) *runsLedger {
	l := &runsLedger{t: t, world: newWorld(), now: 1, leases: map[string]taskqueue.Lease{}}
	l.apply(proto.AppendCluster(nil, level, 0))
	l.apply(opening(7))
	l.do(proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindExecutor), Key: []byte("tasks")})
	return l
}

// randomTaskStep does one of the things that nodes and operators do with durable tasks.
func (l *runsLedger) randomTaskStep(rng *rand.Rand) {
	id := strconv.Itoa(rng.IntN(30))
	switch rng.IntN(16) {
	case 0:
		limits := taskqueue.Limits{KeyRunning: 1 + rng.IntN(6)/5, MaxRetained: 4}
		l.do(proto.Op{Verb: proto.VerbExecutorConfigure, Val: taskqueue.AppendLimits(nil, &limits), Key: binary.AppendUvarint(nil, rng.Uint64N(3)*90_000)})
	case 1:
		name, value := taskqueue.TimeoutLabel("mail", rng.Uint32N(3)*1000)
		o := taskqueue.Offer{Slots: rng.IntN(8), Labels: map[string]string{name: value}}
		l.do(proto.Op{Verb: proto.VerbWorkerOffer, Val: taskqueue.AppendOffer(nil, &o)})
	case 2:
		l.pass([]int64{10, 1000, 70_000, 4 * day}[rng.IntN(4)])
	case 3, 4:
		what := []uint64{proto.TaskCancel, proto.TaskPark, proto.TaskRetry, proto.TaskRetry}[rng.IntN(4)]
		l.do(proto.Op{Verb: proto.VerbTaskOperate, A: what, Key: []byte(id), Val: []byte("why")})
	case 5:
		l.do(proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadTask, Key: []byte(id)})
	case 6, 7, 8:
		spec := taskqueue.Spec{ID: id, Kind: "mail", Key: strconv.Itoa(rng.IntN(4)), Retries: 1, Timeout: 1500, Retain: rng.Int64N(2) * 5000}
		l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: rng.Uint64N(2) * proto.SubmitFixesTimeout, Val: taskqueue.AppendSpec(nil, &spec, nil, nil)})
	default:
		outcome := []taskqueue.Outcome{taskqueue.OK, taskqueue.Clean, taskqueue.Dirty, taskqueue.Unknown}[rng.IntN(4)]
		l.do(proto.Op{Verb: proto.VerbTaskReport, Val: taskqueue.AppendReport(nil, &taskqueue.Report[[]byte]{Lease: l.leases[id], Outcome: outcome})})
	}
}

// The level rises while tasks wait, as in an upgrade.
func TestTasks_ReplicasAgree(t *testing.T) {
	l, rng := newTasksLedger(t, proto.LevelChecks-1), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	compareDigests(t, l.State)
	for round := range testkit.Sized(40, 400) {
		if round == 5 {
			l.apply(proto.AppendCluster(nil, proto.LevelChecks, 0))
		}

		replica := l.replicateDuring(100, func() { l.randomTaskStep(rng) })
		got, want := replica.executor("tasks"), l.executor("tasks")
		if !bytes.Equal(got.AppendBinary(nil), want.AppendBinary(nil)) || got.Due() != want.Due() {
			t.Fatalf("the replica differs in round %d", round)
		}
	}
}
