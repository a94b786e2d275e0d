package hub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/hub/continuous"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/ledger/statefile"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/broker"
)

// RestoredReason is the reason with which a restore from a continuous backup pauses executors.
const RestoredReason = "restored from a backup"

// MomentInfo describes one moment of a continuous backup.
type MomentInfo struct {
	History string       `json:"history"`
	Spans   []BackupSpan `json:"spans"` // all that the backup can restore
	Work    []OpenWork   `json:"work"`  // of each durable executor, by name
}

// A BackupSpan is an unbroken period of which a continuous backup can restore every moment.
type BackupSpan struct {
	History string    `json:"history"`
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
}

// OpenWork is the work of one executor that had not ended at the restored moment. What the lost cluster did of it
// afterwards runs again.
type OpenWork struct {
	Executor  string `json:"executor"`  // "distgear:events" has the runs of durable events
	Running   int    `json:"running"`   // tasks or runs that a node had
	Waiting   int    `json:"waiting"`   // for a node, a time or a signal
	Schedules int    `json:"schedules"` // they may fire again for the times since that moment

	// Paused is RestoredReason, unless an operator had paused the executor before. It is empty if a quarantine has
	// frozen the executor, which then cannot be paused: its work starts when the quarantine is lifted.
	Paused string `json:"paused"`
}

// momentSource is the restoreSource of a continuous backup.
type momentSource struct {
	backup    *continuous.Backup
	selection *continuous.Selection
}

func openMoment(ctx context.Context, store BackupStore, cfg *RestoreConfig) (restoreSource, error) {
	if !cfg.At.IsZero() && cfg.Before != 0 {
		return nil, errors.New("give either a moment or a record")
	}
	b, err := continuous.Open(ctx, store)
	if err != nil {
		return nil, err
	}
	if err := CheckCluster(b.Cluster); err != nil {
		return nil, err
	}
	if cfg.Cluster != "" && cfg.Cluster != b.Cluster {
		return nil, fmt.Errorf("it has the cluster %q, not %q", b.Cluster, cfg.Cluster)
	}

	cfg.Cluster = b.Cluster
	selection, err := b.Select(ctx, continuous.Target{At: cfg.At, Before: cfg.Before, History: cfg.History})
	return momentSource{b, selection}, err
}

func (s momentSource) copyTo(ctx context.Context, dir string, logger *slog.Logger) (_ *privateStore, _ BackupInfo, err error) {
	store, err := openPrivateStore(ctx, broker.ServerConfig{Dir: dir, Logger: logger})
	if err != nil {
		return nil, BackupInfo{}, err
	}

	moment := &MomentInfo{History: s.selection.History}
	if moment.Work, err = s.fill(ctx, store, dir); err != nil {
		store.close()
		return nil, BackupInfo{}, err
	}
	for _, span := range s.backup.Spans() {
		moment.Spans = append(moment.Spans, BackupSpan{span.History, span.From, span.To})
	}
	return store, BackupInfo{Cluster: s.backup.Cluster, Made: s.selection.Moment, LastRecord: s.selection.Last, Complete: true, Moment: moment}, nil
}

// fill copies the records and values into store, and appends a round that pauses all work.
func (s momentSource) fill(ctx context.Context, store *privateStore, dir string) (work []OpenWork, err error) {
	log := logConfig(s.backup.Cluster)
	if err := broker.CopyLog(ctx, s.selection, store.conn, log); err != nil {
		return nil, err
	}
	values := store.conn.Objects(log.Name)
	err = s.selection.Values(ctx, func(name string, data []byte) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return values.Put(ctx, name, data)
	})
	if err != nil {
		return nil, err
	}

	err = store.replay(ctx, s.backup.Cluster, dir, func(state *fsm.State, log *replica.Replay) error {
		if err := log.Append(ctx, pauseEntries(openWork(state))...); err != nil {
			return err
		}
		work = openWork(state)
		return checkPaused(state, work)
	})
	if p, ok := errors.AsType[*replica.PanicError](err); ok && p.Record != 0 {
		err = fmt.Errorf("%w; restore with --before %d", err, p.Record)
	}
	return work, err
}

func (s momentSource) verify(ctx context.Context, _ *privateStore, _ string) error {
	return s.backup.Check(ctx)
}

func (momentSource) close() {}

// replay applies the log to a state, as a starting hub does, and then calls use unless that is nil. The state keeps its
// file in dir.
func (s *privateStore) replay(ctx context.Context, cluster, dir string, use func(*fsm.State, *replica.Replay) error) error {
	cfg := (&Config{Dir: dir}).stateConfig()
	srv := &ledgerServer{state: fsm.New(cfg)}
	srv.file, _ = cfg.Engine.(*statefile.File)
	defer srv.dropState()

	// A hub would wait for room on the disk.
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	room := func() error {
		err := srv.tendState()
		if err != nil {
			fail(err)
		}
		return err
	}

	log := logConfig(cluster)
	replayed, err := replica.ReplayLog(ctx, replica.Config{
		Conn: s.conn, Name: log.Name, Subject: log.Subject, State: replicaState{srv.state, srv}, Room: room,
		MaxLevel: uint8(proto.MaxLevel), Level: func() uint8 { return uint8(srv.state.Level()) },
	})
	if p, ok := errors.AsType[*replica.PanicError](err); ok {
		return fmt.Errorf("%w (%s)", err, p.Value)
	}
	if err != nil || use == nil {
		return err
	}
	return use(srv.state, replayed)
}

// openWork describes the executors of a state, except the one that only counts the attempts of actions with limits.
func openWork(state *fsm.State) (all []OpenWork) {
	for q := (proto.Query{What: proto.QueryExecutors, Limit: 1000}); ; {
		page, _ := state.Page(q)
		for i := range page.Executors {
			if x := &page.Executors[i]; x.Name != proto.LimitsExecutor {
				all = append(all, OpenWork{x.Name, x.Leased, x.Line + x.Delayed + x.Ready, x.Schedules, x.Paused})
			}
		}
		if q.After = page.Next; q.After == "" {
			return all
		}
	}
}

// pauseEntries returns the entries of sessions that each pause one executor, as an operator's node would. So they mean
// the same at every feature level.
func pauseEntries(work []OpenWork) (entries [][]byte) {
	if !slices.ContainsFunc(work, func(w OpenWork) bool { return w.Executor == proto.RunsExecutor }) {
		work = append(work, OpenWork{Executor: proto.RunsExecutor})
	}

	for _, w := range work {
		if w.Paused != "" {
			continue
		}
		session := machine.Session(rand.Uint64()>>1 | 1<<62)
		ops := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: session, First: 1})
		ops = proto.AppendOp(ops, &proto.Op{Verb: proto.VerbOpen, Handle: 1, A: uint64(proto.KindExecutor), Key: []byte(w.Executor)})
		ops = proto.AppendOp(ops, &proto.Op{Verb: proto.VerbExecutorPause, Handle: 1, Key: []byte(proto.RestoredReason)})
		entries = append(entries,
			proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOpen, Session: session, Name: []byte("restore")}),
			ops,
			proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: session}))
	}
	return entries
}

// checkPaused returns an error if an executor could lease work. A frozen one refuses the pause, but leases nothing.
func checkPaused(state *fsm.State, work []OpenWork) error {
	page, _ := state.Page(proto.Query{What: proto.QueryQuarantines, Limit: 1000})
	for _, w := range work {
		freezes := func(q proto.QuarantineState) bool { return q.Object == w.Executor && q.Effect == proto.EffectFrozen }
		if w.Paused == "" && !slices.ContainsFunc(page.Quarantines, freezes) {
			return fmt.Errorf("the executor %q cannot be paused at that moment: restore an earlier one", w.Executor)
		}
	}
	return nil
}
