package work

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The IDs of signals and the replies to them are in the executor's table, so a run that goes on for ever does
// not grow. Each is kept for the Retain of its event, and an ID also while its signal is pending.
const (
	keySignalID     = "Zi" // + number of the run + hash of the ID: numbers of the run and the signal, hash of the name, Sums
	keyReply        = "Zr" // + number of the run + number of the signal: the report
	keySignalExpiry = "Zx" // + time + one of the keys above: the start of its period and the event, or empty
	keyReplyCount   = "Zk" // + ID of an encryption key: how many replies need it
)

// talkState is the part of an Executor that concerns signals with IDs, and rounds.
type talkState struct {
	signalsDue   int64   // the time in the first key with keySignalExpiry; 0: there is none
	endedTalkers []*task // see settleEnded; empty between calls

	mayHaveRequests bool // the table may have a key with keyRequests; it spares most raises the lookup
}

func signalIDKey(t *task, id string) string {
	sum := sha256.Sum256([]byte(id))
	return keySignalID + table.NumberKey(t.Number) + string(sum[:16])
}

func replyKey(t *task, signal uint64) string {
	return keyReply + table.NumberKey(t.Number) + table.NumberKey(signal)
}

// handleMessage handles the forms of VerbRunSignal that carry a runlog.Message.
func (x *Executor) handleMessage(c *Call) {
	_, val := SplitOperator(&c.Op)
	m, ok := runlog.ParseMessage(val)
	if !ok || !x.keepsRuns() || m.Sums != "" && !c.Strict || c.Op.A > proto.SignalStopWaiting || m.ID == "" && m.Signal == 0 && c.Op.A == proto.SignalMessage {
		x.invalid(c)
		return
	}

	t := x.find(string(c.Op.Key))
	if t == nil || m.Run != 0 && m.Run != t.Number {
		x.answer(c, taskqueue.ErrNoTask)
		return
	}
	if c.Op.A == proto.SignalStopWaiting {
		if r := x.runs[t.Number]; r != nil {
			r.RemoveAskers(func(a runlog.Asker) bool { return a.Session == c.By && a.Ticket == m.Ticket })
		}
		x.answer(c, nil)
		return
	}

	number, err := x.acceptMessage(c, t, &m)
	if err != nil {
		x.refuseSignal(c, err)
		return
	}
	x.reply(c, machine.OK, number, t.Number)

	asker := runlog.Asker{Session: c.By, Ticket: m.Ticket, Signal: number}
	switch r := x.runOf(t); {
	case m.Ticket == 0:
	case mayReply(t, r, number):
		r.AddAsker(asker)
	default:
		x.sendReply(c, t, asker)
	}
}

// acceptMessage stores the signal of a message unless the run has had it, and returns the signal's number.
func (x *Executor) acceptMessage(c *Call, t *task, m *runlog.Message) (number uint64, err error) {
	if r := x.runOf(t); r != nil && m.Ticket != 0 && len(r.Askers()) >= runlog.MaxAskers {
		r.RemoveAskers(func(a runlog.Asker) bool { return c.Ledger.Node(a.Session) == "" })
		if len(r.Askers()) >= runlog.MaxAskers {
			return 0, taskqueue.ErrTooManySignals
		}
	}
	if m.Signal != 0 {
		return m.Signal, nil
	}

	if number, err = x.findSignal(c, t, m); number != 0 || err != nil {
		return number, err
	}
	if t.State == taskqueue.Ended {
		return 0, taskqueue.ErrEnded
	}

	r := x.ensureRun(t)
	if number, err = x.storeSignal(c, t, r, &runlog.Signal{Name: m.Name, Value: m.Value}, 0); err == nil {
		x.rememberSignal(c, t, r, m, number)
	}
	return number, err
}

// findSignal returns the number of the signal that a run has had with the ID of m, or 0 if the ID is new. It
// returns ErrConflict if that signal had another name or value, and ErrFull if there is no room for a new ID.
func (x *Executor) findSignal(c *Call, t *task, m *runlog.Message) (number uint64, err error) {
	var value string
	known := false
	if x.table != nil {
		value, known = x.table.Get(signalIDKey(t, m.ID))
	}
	if !known && c.NoRoom {
		return 0, taskqueue.ErrFull
	}
	if !known {
		return 0, nil
	}

	r := binenc.NewReader([]byte(value))
	_, number = r.Uvarint(), r.Uvarint()
	if r.Fixed64() != inputSum(m.Name, nil) || taskqueue.Sums(r.Rest()).Contradict(m.Sums) {
		return 0, taskqueue.ErrConflict
	}
	return number, nil
}

// refuseSignal answers with an error of findSignal or storeSignal.
func (x *Executor) refuseSignal(c *Call, err error) {
	if errors.Is(err, taskqueue.ErrFull) {
		x.replyWith(c, &proto.Output{Code: machine.Refused, Aux: taskqueue.ErrorNumber(err), Val: c.noRoomReason()})
		return
	}
	x.answer(c, err)
}

// rememberSignal records the ID of a signal that was just stored.
func (x *Executor) rememberSignal(c *Call, t *task, r *runlog.Run, m *runlog.Message, number uint64) {
	value := binary.AppendUvarint(binary.AppendUvarint(nil, t.Number), number)
	value = binary.LittleEndian.AppendUint64(value, inputSum(m.Name, nil))

	key := signalIDKey(t, m.ID)
	x.ensureTable(c).Put(key, string(value)+string(m.Sums))
	x.expireLater(t, key)
	r.OpenReply(number)
}

// expireLater has a key of a run deleted when the Retain of its event has passed.
func (x *Executor) expireLater(t *task, key string) {
	period := string(binary.AppendUvarint(nil, uint64(x.queue.Now()))) + t.Kind()
	x.putExpiry(x.periodEnd(period), key, period)
}

// periodEnd returns when a period of expireLater ends by the event's current Retain, or 0 for an empty one.
func (x *Executor) periodEnd(period string) int64 {
	if period == "" {
		return 0
	}
	r := binenc.NewReader([]byte(period))
	start := r.Int()
	return start + x.retentions[string(r.Rest())].For(taskqueue.OK)
}

// expireAt has a key deleted at a time, in ms, unless it is still needed then.
func (x *Executor) expireAt(due int64, key string) { x.putExpiry(due, key, "") }

func (x *Executor) putExpiry(due int64, key, period string) {
	x.table.Put(keySignalExpiry+table.NumberKey(uint64(due))+key, period)
	if x.signalsDue == 0 || due < x.signalsDue {
		x.signalsDue = due
	}
}

// firstExpiry returns the first key with keySignalExpiry, and its time. The time is 0 if there is none.
func (x *Executor) firstExpiry() (key string, due int64) {
	for key := range x.table.From(keySignalExpiry) {
		if rest, ok := strings.CutPrefix(key, keySignalExpiry); ok {
			return key, int64(binary.BigEndian.Uint64([]byte(rest[:8])))
		}
		break
	}
	return "", 0
}

// expireSignals drops at most so many IDs and replies whose time is over.
func (x *Executor) expireSignals(most int) {
	for ; most > 0 && x.signalsDue != 0 && x.signalsDue <= x.queue.Now(); most-- {
		expiry, _ := x.firstExpiry()
		period, _ := x.table.Get(expiry)
		x.table.Delete(expiry)

		// A deploy may have raised the event's Retain since the period began, or declared it for the first time.
		key := expiry[len(keySignalExpiry)+8:]
		if end := x.periodEnd(period); end > x.queue.Now() {
			x.putExpiry(end, key, period)
		} else if !x.extendKey(key) {
			if strings.HasPrefix(key, keyReply) {
				report, _ := x.table.Get(key)
				x.countReply(sealed.KeyWithin(report), -1)
			}
			x.table.Delete(key)
		}
		_, x.signalsDue = x.firstExpiry()
	}
}

// extendKey sets a later expiry for a key that is still needed, and reports whether it has.
func (x *Executor) extendKey(key string) bool {
	if strings.HasPrefix(key, keyDebounce) {
		return x.extendDebounce(key)
	}
	if strings.HasPrefix(key, keySuperseded) {
		return x.extendSuperseded(key)
	}
	return strings.HasPrefix(key, keySignalID) && x.extendSignal(key) || strings.HasPrefix(key, keyDeleted) && x.extendDeleted(key)
}

// extendSignal keeps the ID of a signal for another period if its first was too short, the signal is pending, or a
// caller waits for its reply. It reports whether it has. Otherwise no caller can name the signal any more.
func (x *Executor) extendSignal(key string) bool {
	value, _ := x.table.Get(key)
	numbers := binenc.NewReader([]byte(value))
	t, signal := x.queue.FindNumber(numbers.Uvarint()), numbers.Uvarint()
	if t == nil || t.State == taskqueue.Ended {
		return false
	}

	// An older directory does not say when a period began, but a run that is younger than its Retain has no ID that
	// is old enough to go.
	isEarly := x.queue.Now()-t.Submitted < x.retentions[t.Kind()].For(taskqueue.OK)

	r := x.ensureRun(t)
	if !isEarly && !r.IsPending(signal) && !slices.ContainsFunc(r.Askers(), func(a runlog.Asker) bool { return a.Signal == signal }) {
		r.CloseReply(signal)
		return false
	}
	x.expireLater(t, key)
	return true
}

// cutEntryExtension returns the extension with which the Val of VerbRunAppend begins, and the entry.
func (x *Executor) cutEntryExtension(c *Call) (extension, entry []byte) {
	if !c.Workflows || !x.keepsRuns() || c.Op.B > uint64(len(c.Op.Val)) {
		return nil, c.Op.Val
	}
	return c.Op.Val[:c.Op.B], c.Op.Val[c.Op.B:]
}

// applyTalk applies the extension of an entry that was appended, and reports whether that has ended the round.
func (x *Executor) applyTalk(c *Call, t *task, r *runlog.Run, e *runlog.Entry, extension []byte) (continued bool) {
	if len(extension) == 0 && !r.HasTalk() {
		return false
	}

	talk := runlog.ParseEntryTalk(extension)
	r.NoteTaken(e.TakenSignals, talk.Received)
	if talk.StatusNumber != 0 {
		r.SetStatus(slices.Clone(talk.Status), talk.StatusNumber)
	}
	if c.Strict && talk.Requests != "" {
		r.SetRequests(talk.Requests)
	}
	for _, reply := range talk.Replies {
		if r.CloseReply(reply.Signal) { // otherwise the signal has no ID, or has its reply
			key := replyKey(t, reply.Signal)
			x.ensureTable(c).Put(key, string(reply.Report))
			x.expireLater(t, key)
			if t.Labels() != "" {
				x.countReply(sealed.KeyWithin(string(reply.Report)), +1)
			}
		}
	}

	if talk.Continues {
		x.continueRun(t, r, &talk)
	}
	if talk.Continues || len(talk.Replies)+len(e.TakenSignals) > 0 {
		x.answerAskers(c, t, r)
	}
	return talk.Continues
}

// mayReply reports whether a caller has to wait for the reply to a signal. r may be nil.
func mayReply(t *task, r *runlog.Run, signal uint64) bool {
	return t.State != taskqueue.Ended && r != nil && r.MayReply(signal)
}

// answerAskers ends the waits of the callers whose signals have their reply, or will get none.
func (x *Executor) answerAskers(c *Call, t *task, r *runlog.Run) {
	r.RemoveAskers(func(a runlog.Asker) bool {
		if mayReply(t, r, a.Signal) {
			return false
		}
		x.sendReply(c, t, a)
		return true
	})
}

// sendReply sends a caller the reply to its signal, or no bytes if there is none.
func (x *Executor) sendReply(c *Call, t *task, a runlog.Asker) {
	var report string
	if x.table != nil {
		report, _ = x.table.Get(replyKey(t, a.Signal))
	}
	c.Ledger.Emit(machine.Who{Session: a.Session}, &proto.Output{Code: machine.Message, Aux: proto.AuxRunReply, Num: a.Ticket, Val: []byte(report)})
}
