package distgear

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/record"
)

// ErrSealed means that a node lacks a key of [Config.EncryptionKeys]: it cannot read a value, or would have had to
// send one unencrypted. The error also matches [ErrInvalid] or [ErrNoNode] if nothing was sent. From a future it means
// that the run or task has ended, and that a node with the key can read the outcome.
var ErrSealed = fault.ErrSealed

// EncryptionKeys returns the keys that live nodes have or that the ledger's runs, tasks and schedules need, sorted by
// ID. A key that nothing needs can be removed once it is the first of no node. n needs no key itself.
//
// It reads the list of all runs and tasks that the hub retains, so it takes time by their number.
func (n *Node) EncryptionKeys(ctx context.Context) ([]record.Key, error) {
	census := keyCensus{}
	for _, m := range n.api.LiveMembers() {
		hasKey := false
		for _, kind := range m.Kinds {
			if id, ok := sealed.ParseLabel(kind); ok && id != sealed.None {
				census.of(id).Nodes, hasKey = append(census.of(id).Nodes, cluster.NodeName(m.Name)), true
			}
		}
		if !hasKey {
			census.of(sealed.None).Nodes = append(census.of(sealed.None).Nodes, cluster.NodeName(m.Name))
		}
	}

	for page, err := range n.ledgerPages(ctx, ledger.Query{What: proto.QueryExecutors}) {
		for i := 0; err == nil && i < len(page.Executors); i++ {
			err = census.addExecutor(ctx, n, &page.Executors[i])
		}
		if err != nil {
			return nil, err
		}
	}

	var all []record.Key
	for _, id := range slices.Sorted(maps.Keys(census)) {
		all = append(all, *census[id])
	}
	return all, nil
}

// ledgerPages yields the pages of the answer to a query. It ends after an error.
func (n *Node) ledgerPages(ctx context.Context, q ledger.Query) iter.Seq2[proto.Page, error] {
	return func(yield func(proto.Page, error) bool) {
		for q.Limit = 1000; ; {
			in, err := n.api.Inspect(ctx, q)
			if q.After = in.Page.Next; !yield(in.Page, err) || err != nil || q.After == "" {
				return
			}
		}
	}
}

// keyCensus collects the result of Node.EncryptionKeys.
type keyCensus map[sealed.KeyID]*record.Key

func (c keyCensus) of(id sealed.KeyID) *record.Key {
	c[id] = cmp.Or(c[id], &record.Key{ID: string(id)})
	return c[id]
}

// ofLabels returns the keys that a task with these labels needs.
func (c keyCensus) ofLabels(labels string) (keys []*record.Key) {
	for _, id := range sealed.KeysIn(labels) {
		keys = append(keys, c.of(id))
	}
	if keys == nil {
		keys = append(keys, c.of(sealed.None))
	}
	return keys
}

func (c keyCensus) addExecutor(ctx context.Context, n *Node, e *proto.ExecutorState) error {
	if e.Name == proto.LimitsExecutor { // its tickets have no values, and would count as tasks that are not sealed
		return nil
	}

	for id, count := range e.SealedReplies {
		c.of(sealed.KeyID(id)).Ended += count
	}
	if err := c.addTasks(ctx, n, e.Name); err != nil {
		return err
	}
	return c.addSchedules(ctx, n, e.Name, "")
}

func (c keyCensus) addTasks(ctx context.Context, n *Node, executor string) error {
	for page, err := range n.ledgerPages(ctx, ledger.Query{What: proto.QueryTasks, Executor: executor}) {
		if err != nil {
			return err
		}

		for i := range page.Tasks {
			t := &page.Tasks[i]
			for _, key := range c.ofLabels(t.Labels) {
				switch {
				case t.HasEnded():
					key.Ended++
				case executor == proto.RunsExecutor:
					key.Runs++
				default:
					key.Tasks++
				}
			}
		}
	}
	return nil
}

// addSchedules counts the schedules of an executor, or the one with a name. Only the latter comes with its labels.
func (c keyCensus) addSchedules(ctx context.Context, n *Node, executor, name string) error {
	for page, err := range n.ledgerPages(ctx, ledger.Query{What: proto.QuerySchedules, Executor: executor, ID: name}) {
		if err != nil {
			return err
		}

		for i := range page.Schedules {
			listed := &page.Schedules[i]
			if name == "" {
				if err := c.addSchedules(ctx, n, executor, listed.Name); err != nil {
					return err
				}
				continue
			}

			s, err := taskqueue.ParseSchedule(name, listed.Whole)
			if err != nil {
				return fmt.Errorf("the key of schedule %q cannot be determined: the hub runs another release: %w", name, err)
			}
			for _, key := range c.ofLabels(s.Spec.Labels) {
				key.Schedules++
			}
		}
	}
	return nil
}

// ResealRuns encrypts the unfinished durable runs that have another key, or none, with the first key of n. It wakes
// none of them, and skips those that a node is working on. It can be interrupted, and called again at any time.
//
// A run is also re-encrypted whenever a node takes it, so ResealRuns is for runs that wait a long time.
func (n *Node) ResealRuns(ctx context.Context) (record.Resealed, error) {
	return n.durableRuns.ResealAll(ctx)
}

// loadKeys reads the keys of the node's configuration, and removes their text from it.
func (n *Node) loadKeys() (err error) {
	if n.api.Keys, err = seal.Load(n.cfg.EncryptionKeys); err != nil {
		return fmt.Errorf("%w: EncryptionKeys: %w", ErrInvalid, err)
	}
	n.cfg.EncryptionKeys = ""
	return nil
}

// keyFileInterval is how often a file of keys is read.
const keyFileInterval = time.Second

// keyFollower reads the file of a node's keys again and again, until the node stops.
type keyFollower Node

// followKeyFile starts the keyFollower, if the keys are in a file.
func (n *Node) followKeyFile() {
	if n.api.Keys.HasFile() {
		n.pool.Go((*keyFollower)(n))
	}
}

// Run implements runner.Task.
func (f *keyFollower) Run() {
	n := (*Node)(f)
	ticker := time.NewTicker(keyFileInterval)
	defer ticker.Stop()

	for lastFault := ""; ; {
		select {
		case <-ticker.C:
		case <-n.stop:
			return
		}

		changed, err := n.api.Keys.Reload()
		if err != nil && err.Error() != lastFault {
			n.cfg.Logger.Error("the file of encryption keys cannot be used; the node keeps the keys that it has", "err", err)
		}
		lastFault = fmt.Sprint(err)

		if changed {
			n.cfg.Logger.Info("the encryption keys have changed", "seals", cmp.Or(n.api.Keys.First().ID(), sealed.None), "opens", fmt.Sprint(n.api.Keys.Keys()))
			n.announceKinds()
			n.api.NotifyChanged()
		}
	}
}

// newSealing returns what the node's endpoint needs to seal messages.
func (n *Node) newSealing() transport.Sealing {
	return transport.Sealing{
		Keys: n.api.Keys,
		KeyFor: func(id transport.ID) *seal.Key {
			if s := n.session.Load(); s != nil {
				if m := s.View().Life(uint64(id)); m != nil {
					return n.api.Keys.SharedWith(m.Kinds)
				}
			}
			return nil
		},
		HasNoValues: func(c *wire.Command) bool {
			return c.Owner.Attach || c.Kind == kindLeaveAck || runs.IsQuery(c.Kind) || isTaskQuery(c.Kind)
		},
	}
}

// isTaskQuery reports whether a kind is one of the commands of package tasks that have no user's value. The progress
// of a plain attempt is no secret either. This package does not import that one.
func isTaskQuery(kind string) bool {
	name, _, _ := strings.Cut(kind, ":")
	return name == "_executors" || name == "_offer" || name == "_recall" || name == "_progress"
}

// keyFor returns the key of the large values for a node: the one that seals the messages to it, if any.
func (n *Node) keyFor(node cluster.NodeName) *seal.Key {
	s := n.session.Load()
	if s == nil || n.api.Keys == nil {
		return n.api.Keys.First()
	}

	m := s.View().Named(string(node))
	if m == nil { // this node has not heard of it yet
		return n.api.SealingKey()
	}
	return n.endpoint.KeyFor(transport.ID(m.Life))
}

// lacksKey implements runs.Host.LacksKey.
func (n *Node) lacksKey(at membership.Place) bool {
	return n.api.Keys.First() != nil && at.Node != n.name && n.keyFor(at.Node) == nil
}

// withholdValues takes the values of runs out of the report of a built-in command, if its source lacks the key.
func withholdValues(in *transport.Inbound, rep wire.Report) wire.Report {
	id := in.WithheldKey()
	if id == "" || rep.Outcome != wire.OK {
		return rep
	}

	var err error
	if rep.Payload, err = runs.WithholdValues(in.Kind, rep.Payload, id); err != nil {
		return fault.Report(err)
	}
	return rep
}
