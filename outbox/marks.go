package outbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/txwork"
)

// marksMap is the name of the shared map that has the marks of each table, under the key that its owner names.
const marksMap = "distgear:outboxes"

// marks say which rows of a table the ledger has accepted last.
type marks struct {
	Batch   int64      `json:"batch"`
	Rows    [][2]int64 `json:"rows"`              // the number and the nonce of each
	Earlier [][2]int64 `json:"earlier,omitempty"` // the rows of the batch before, unless they were seen to be removed

	key      string
	revision uint64 // of the map's entry; 0: the ledger has none
}

// rowsOf returns the marked rows of a batch, or nil if it has none.
func (m *marks) rowsOf(batch int64) []rowID {
	switch batch {
	case m.Batch:
		return rowIDsOf(m.Rows)
	case m.Batch - 1:
		return rowIDsOf(m.Earlier)
	}
	return nil
}

// allRows returns the marked rows of both batches.
func (m *marks) allRows() [][2]int64 { return slices.Concat(m.Earlier, m.Rows) }

func rowIDsOf(marked [][2]int64) (ids []rowID) {
	for _, r := range marked {
		ids = append(ids, rowID{r[0], r[1]})
	}
	return ids
}

// markStore sends the transactions of a forwarder to the ledger.
type markStore struct {
	node         *nodeapi.Node
	transactions *ledger.Object
}

func newMarkStore(node *nodeapi.Node) markStore {
	return markStore{node, node.Ledger.Object(proto.KindTransactions, proto.TransactionsName, 0, nil)}
}

// An outcome collects the answers to a transaction of the ledger.
type outcome struct {
	answers []ledger.Answer // of the steps that want one
	code    machine.Code
	verdict proto.Verdict
	failed  int // the step that the verdict is about
}

// Collect implements ledger.Collector.
func (c *outcome) Collect(_ machine.Session, o *proto.Output) (done bool) {
	if c.code = o.Code; o.Code == machine.Done || o.Code == machine.Invalid || o.Code == machine.Gone {
		c.verdict, c.failed = proto.Verdict(o.Aux), int(o.Num)
		return true
	}
	c.answers = append(c.answers, ledger.Answer{Code: o.Code, Num: o.Num, Val: append([]byte(o.Str), o.Val...)})
	return false
}

// transact applies steps, which begin with a step that names marksMap. After an error they may have been applied.
func (s markStore) transact(ctx context.Context, steps []byte) (*outcome, error) {
	if s.node.Ledger.Alone() {
		ctx = context.WithoutCancel(ctx) // the answer comes at once, and tasks must start if their marks were stored
	}

	c := &outcome{}
	if err := s.transactions.DoInto(ctx, proto.Op{Verb: proto.VerbTransact, Val: steps}, c, false); err != nil {
		return nil, ledger.UserError(err, ledger.Wording{Subject: "forwarding"})
	}
	if c.code != machine.Done || c.verdict == proto.OtherKind && c.failed == 0 {
		return nil, fmt.Errorf("%w: the ledger does not take the marks of an outbox in the map %q", distgear.ErrInvalid, marksMap)
	}
	return c, nil
}

// markSteps returns the steps that name marksMap, and apply ops to one of its entries.
func markSteps(key string, ops ...proto.Op) []byte {
	steps := proto.AppendOp(nil, &proto.Op{Verb: proto.VerbOpen, A: uint64(proto.KindMap), Key: []byte(marksMap)})
	for _, op := range ops {
		op.Key, _ = codec.Append(nil, key) // a string is always encoded
		steps = proto.AppendOp(steps, &op)
	}
	return steps
}

// load returns the marks with a key. Their revision is 0 if the ledger has none.
func (s markStore) load(ctx context.Context, key string) (marks, error) {
	c, err := s.transact(ctx, markSteps(key, proto.Op{Verb: proto.VerbMapLoad, Req: 1}))
	if err != nil || c.answers[0].Code != machine.OK {
		return marks{key: key}, err
	}

	stored, err := codec.Of[json.RawMessage]{}.New(c.answers[0].Val)
	m := marks{key: key, revision: c.answers[0].Num}
	if err = errors.Join(err, json.Unmarshal(stored, &m)); err != nil {
		return marks{}, fmt.Errorf("%w: entry %s of the map %q has no marks: %w", distgear.ErrInvalid, key, marksMap, err)
	}
	return m, nil
}

// stepsOfMarks is how many steps of replace precede the others. One of them is answered.
const stepsOfMarks = 3

// replace stores next in place of the marks with next's revision, and applies further steps in the same
// transaction. If the verdict is Applied, next has its new revision.
func (s markStore) replace(ctx context.Context, next *marks, further []byte) (*outcome, error) {
	text, _ := json.Marshal(next)                      // numbers are always encoded
	val, _ := codec.Append(nil, json.RawMessage(text)) // and so is JSON
	steps := markSteps(next.key, proto.Op{Verb: proto.IfMapRevision, A: next.revision}, proto.Op{Verb: proto.VerbMapStore, Req: 1, Val: val})

	c, err := s.transact(ctx, append(steps, further...))
	if err == nil && c.verdict == proto.Applied {
		next.revision = c.answers[0].Num
	}
	return c, err
}

// remove deletes the marks with a key.
func (s markStore) remove(ctx context.Context, key string) error {
	_, err := s.transact(ctx, markSteps(key, proto.Op{Verb: proto.VerbMapDelete}))
	return err
}

// ended returns those of the accepted rows whose work has ended. It returns none if the ledger does not have the
// key: such a ledger has replaced the one that had accepted them.
func (s markStore) ended(ctx context.Context, key string, rows []row) (ids []rowID, err error) {
	steps := markSteps(key, proto.Op{Verb: proto.VerbMapLoad, Req: 1})
	for i := range rows {
		if r := &rows[i]; !txwork.IsLocal(s.node, r.executor) {
			steps = txwork.AppendSteps(steps, r.executor, proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadTask, Key: []byte(r.id)})
		}
	}

	c, err := s.transact(ctx, steps)
	if err != nil {
		return nil, err
	}
	if c.verdict != proto.Applied {
		return nil, fmt.Errorf("%w: the ledger does not say whether accepted work has ended (verdict %d)", distgear.ErrInvalid, c.verdict)
	}
	if c.answers[0].Code != machine.OK {
		return nil, nil
	}

	answers := c.answers[1:]
	for i := range rows {
		r := &rows[i]
		var owed bool
		if txwork.IsLocal(s.node, r.executor) {
			queue := txwork.LocalQueueOf(s.node, r.executor)
			owed = queue == nil || queue.Owes(r.id)
		} else {
			owed, answers = answers[0].Num != 0, answers[1:]
		}
		if !owed {
			ids = append(ids, r.rowID)
		}
	}
	return ids, nil
}

// isInMemory reports whether the ledger would be lost with its processes.
func (s markStore) isInMemory(ctx context.Context) (bool, error) {
	in, err := s.node.Inspect(ctx, ledger.Query{What: ledger.Status})
	if err != nil {
		return false, err
	}
	if in.Hub == nil || in.Hub.Ledger.Tier == "" {
		return false, fmt.Errorf("%w: the hub has not opened its ledger yet", distgear.ErrNoNode)
	}
	return !strings.HasPrefix(in.Hub.Ledger.Tier, "file"), nil
}
