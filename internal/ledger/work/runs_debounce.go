package work

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The first debounced raise of a key makes a delayed run, and later ones join that run until it is leased
// (docs/adr/overlap-and-debounce.md). All its entries are in the executor's table, and expire like the IDs of signals.
const (
	keyDebounce = "B"
	keyOpenRun  = keyDebounce + "k" // + hash of the event, the key and maybe the tenant: number of the run, its latest start
	keyJoined   = keyDebounce + "r" // + hash of a raise's ID: number of the run, sum of the input, ID of the run, NUL and ValueSums
	keyFirstSum = keyDebounce + "f" // + hash of a run's ID: the same for its first raise; see keepFirstSum
)

// debounceSlack is added to the time after which an entry is checked, in ms. Most runs are over by then, so most
// entries are checked once.
const debounceSlack = 60_000

// debounceState is the part of an Executor that concerns debounced raises.
type debounceState struct {
	mayHaveJoined bool // the table may have a key with keyJoined; it spares other executors the lookups
}

func openRunKey(kind, key string) string {
	sum := sha256.Sum256(append(binenc.AppendBytes(nil, kind), key...))
	return keyOpenRun + string(sum[:16])
}

// openRunKeyOf returns the key of the run that the submission may join. From proto.LevelStrict on, each tenant has its
// own: the last raise would otherwise replace the input of another tenant's run.
func (x *Executor) openRunKeyOf(c *Call, kind, tenant string) string {
	key := openRunKey(kind, x.raising.Debounce.Key)
	if open, _ := x.readOpenRun(key); !c.Strict || open != nil && open.Key() == tenant { // it is from before that level
		return key
	}
	return openRunKey(key, tenant)
}

func joinedKey(id string) string {
	sum := sha256.Sum256([]byte(id))
	return keyJoined + string(sum[:16])
}

func firstSumKey(id string) string {
	sum := sha256.Sum256([]byte(id))
	return keyFirstSum + string(sum[:16])
}

// loadDebounceState is called when the executor gets its table.
func (x *Executor) loadDebounceState() {
	for key := range x.table.From(keyJoined) {
		x.mayHaveJoined = strings.HasPrefix(key, keyJoined)
		break
	}
}

// isValidDebounce reports whether the submission in c has no Debounce, or may have the one in x.raising.
func (x *Executor) isValidDebounce(c *Call) bool {
	d := &x.raising.Debounce
	return d.Key == "" || len(d.Key) <= runlog.MaxDebounceKey && d.Quiet > 0 && x.raising.Signal == "" && c.Op.A&proto.SubmitForks == 0
}

// joinedRun returns the run that the raise with an ID has joined, or nil, and the sums of that raise's input.
func (x *Executor) joinedRun(id string) (t *task, sums joinedSums) {
	if !x.mayHaveJoined {
		return nil, sums
	}
	return x.readJoined(joinedKey(id))
}

// joinedSums are the checksums by which a debounced raise is recognized.
type joinedSums struct {
	input  uint64
	values taskqueue.Sums
}

func (x *Executor) readJoined(key string) (t *task, sums joinedSums) {
	value, ok := x.table.Get(key)
	if !ok {
		return nil, sums
	}

	r := binenc.NewReader([]byte(value))
	number, sum := r.Uvarint(), r.Fixed64()
	id, values, _ := strings.Cut(string(r.Rest()), "\x00")
	if t = x.find(id); t == nil || t.Number != number { // the run's ID may have been used again
		return nil, sums
	}
	return t, joinedSums{sum, taskqueue.Sums(values)}
}

// conflictsWithJoined reports whether a submitted run has the ID of a raise that has joined another run, and is no
// repetition of that raise.
func (x *Executor) conflictsWithJoined(c *Call, it *taskqueue.Item[string]) bool {
	t, sums := x.joinedRun(it.Spec.ID)
	if t == nil {
		return false
	}

	sameInput := x.raising.Repeats(sums.input, it.Val, nil) || x.raising.ValueSums.Overlap(sums.values)
	return x.raising.Debounce.Key == "" || t.Kind() != it.Spec.Kind || c.Strict && t.Key() != it.Spec.Key || !sameInput
}

// readOpenRun returns the run that raises can join under a key of the table, or nil, and when it must begin at the
// latest; 0: never.
func (x *Executor) readOpenRun(key string) (t *task, latest int64) {
	if x.table == nil {
		return nil, 0
	}

	value, _ := x.table.Get(key)
	r := binenc.NewReader([]byte(value))
	number, latest := r.Uvarint(), r.Int()
	if t = x.queue.FindNumber(number); t == nil || !t.AwaitsFirstLease() {
		return nil, 0
	}
	return t, latest
}

// writeOpenRun is the inverse of readOpenRun. Each entry has exactly one expiry, which serves later runs too.
func (x *Executor) writeOpenRun(c *Call, key string, t *task, latest int64) {
	_, existed := x.ensureTable(c).Get(key)
	x.table.Put(key, string(binary.AppendUvarint(binary.AppendUvarint(nil, t.Number), uint64(latest))))
	if !existed {
		x.expireAt(x.queue.Now()+min(x.raising.Debounce.Quiet, MaxDelay)+debounceSlack, key)
	}
}

// debounceTimes returns when the run of the submission is to begin, and when at the latest. earlier is the latter
// time before this raise.
func (x *Executor) debounceTimes(earlier int64) (begin, latest int64) {
	d, now := &x.raising.Debounce, x.queue.Now()
	begin, latest = now+min(d.Quiet, MaxDelay), earlier
	if own := now + min(d.Longest, MaxDelay); d.Longest != 0 && (latest == 0 || own < latest) {
		latest = own
	}

	if latest != 0 {
		begin = min(begin, latest)
	}
	return begin, latest
}

// joinDebounced applies a debounced submission that checkRuns has passed, and reports true, if the raise belongs to a
// run with another ID. Otherwise the raise goes on as any other, and beginDebounce opens its run for later ones.
func (x *Executor) joinDebounced(c *Call) (done bool) {
	it := &x.items[0]
	if !it.Unarchived || x.queue.Find(it.Spec.ID) != nil { // the raise that has made the run is repeated
		return false
	}

	t, _ := x.joinedRun(it.Spec.ID)
	if t == nil {
		key := x.openRunKeyOf(c, it.Spec.Kind, it.Spec.Key)
		open, latest := x.readOpenRun(key)
		if open == nil || c.NoRoom { // without room for its ID, the raise is refused as any other
			it.Spec.NotBefore, _ = x.debounceTimes(0)
			return false
		}
		t = open
		x.joinRun(c, t, key, latest)
	}

	if c.Op.A&proto.SubmitWatches != 0 {
		x.queue.Watch(&x.out, c.By, t)
	}
	x.replyWith(c, &proto.Output{Code: machine.OK, Num: 1, Aux: t.Number, Key: []byte(t.ID)})
	return true
}

// joinRun gives the open run of a key what the submission says, and remembers that the raise has joined it.
func (x *Executor) joinRun(c *Call, t *task, key string, oldLatest int64) {
	it, r := &x.items[0], x.ensureRun(t)
	begin, latest := x.debounceTimes(oldLatest)
	if latest != oldLatest {
		x.writeOpenRun(c, key, t, latest)
	}

	// The run keeps the sum of its first input, by which that raise is recognized if it comes again.
	expiry := max(begin, x.queue.Now()) + x.retentions[t.Kind()].For(taskqueue.OK) + debounceSlack
	if !slices.Equal(sealed.KeysIn(t.Labels()), sealed.KeysIn(it.Spec.Labels)) {
		x.keepFirstSum(t, r, expiry)
	}
	x.queue.Postpone(t, it.Val, begin)
	x.setKeys(t, r, sealed.KeysIn(it.Spec.Labels)...)
	r.SetRaisedVersion(c.Op.B)
	x.labelNewRun(c, t, r)
	if !it.Generated && t.Schedule() == "" {
		t.Generated = false // the raiser may repeat this ID, so a hub without room must not shed the run
	}

	x.writeJoined(joinedKey(it.Spec.ID), t, joinedSums{x.raising.Sum(it.Val, nil), x.raising.ValueSums}, expiry)
	x.mayHaveJoined = true
}

// writeJoined is the inverse of readJoined.
func (x *Executor) writeJoined(key string, t *task, sums joinedSums, expiry int64) {
	value := string(binary.LittleEndian.AppendUint64(binary.AppendUvarint(nil, t.Number), sums.input)) + t.ID
	if sums.values != "" {
		value += "\x00" + string(sums.values) // an ID has no control characters
	}
	x.table.Put(key, value)
	x.expireAt(expiry, key)
}

// keepFirstSum saves the sum of a run before its input gets another encryption key. A resealing assumes that the key
// of the input hides the sum, so a later resealing would store a wrong sum.
func (x *Executor) keepFirstSum(t *task, r *runlog.Run, expiry int64) {
	key := firstSumKey(t.ID)
	if kept, _ := x.readJoined(key); kept == nil {
		x.writeJoined(key, t, joinedSums{input: r.Sum()}, expiry)
	}
}

// repeatsFirstRaise reports whether a submitted run has the sum that keepFirstSum has saved for its ID.
func (x *Executor) repeatsFirstRaise(it *taskqueue.Item[string]) bool {
	if !x.mayHaveJoined {
		return false
	}
	t, sums := x.readJoined(firstSumKey(it.Spec.ID))
	return t != nil && x.raising.Repeats(sums.input, it.Val, nil)
}

// beginDebounce lets later raises join a run that was just raised, if the submission is debounced.
func (x *Executor) beginDebounce(c *Call, t *task) {
	if d := &x.raising.Debounce; d.Key != "" {
		_, latest := x.debounceTimes(0)
		x.writeOpenRun(c, x.openRunKeyOf(c, t.Kind(), t.Key()), t, latest)
	}
}

// extendDebounce keeps an entry with keyDebounce for another period if it still leads to a run, and reports whether
// it has. The ID of a raise must last as long as its run: a large input is stored under that ID.
func (x *Executor) extendDebounce(key string) bool {
	var t *task
	if strings.HasPrefix(key, keyOpenRun) {
		t, _ = x.readOpenRun(key)
	} else {
		t, _ = x.readJoined(key)
	}
	if t == nil {
		return false
	}

	// The ledger cannot know when an open run will end, so the checks become rarer as the run ages.
	now := x.queue.Now()
	due := now + (now-t.Submitted)/2
	if t.State == taskqueue.Ended && x.keptUntil(t) > now {
		due = x.keptUntil(t)
	}
	x.expireAt(due+debounceSlack, key)
	return true
}

// refuseUnknownTask answers an operation on an ID that no task has. If a raise with that ID has joined a run, the
// answer names the run. Applying the operation to that run instead would mislead older nodes, which match the end of
// a run to their watches by its ID.
func (x *Executor) refuseUnknownTask(c *Call) {
	answer := proto.Output{Code: machine.Refused, Aux: taskqueue.ErrorNumber(taskqueue.ErrNoTask)}
	if t, _ := x.joinedRun(string(c.Op.Key)); t != nil {
		answer.Key = []byte(t.ID)
	}
	x.replyWith(c, &answer)
}

// IsUnfinished reports whether the task with an ID has not ended, or else the run that the raise with that ID has
// joined. It reads no archive.
func (x *Executor) IsUnfinished(id string) bool {
	t := x.queue.Find(id)
	if t == nil && x.mayHaveJoined {
		value, _ := x.table.Get(joinedKey(id))
		r := binenc.NewReader([]byte(value))
		t = x.queue.FindNumber(r.Uvarint())
	}
	return t != nil && t.State != taskqueue.Ended
}
