package distgear

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership"
)

// A node that joins another process's hub does not use its Dir. This file refuses that start if the directory has
// data that the program would miss. A directory with only ended work is harmless.

// Several processes may check one directory at the same time, and take turns.
const (
	dirTries = 100
	dirPause = 100 * time.Millisecond
)

// checkNothingLeftBehind returns an error if Dir has open work or shared data that the node's hub lacks.
//
// It runs after the node has joined. Before that, the hub may be about to start on this very directory, and would
// find it locked.
func (n *Node) checkNothingLeftBehind(ctx context.Context) error {
	dir, s := n.cfg.Dir, n.session.Load()
	owner, hasData := hubdir.SingleOwner(dir)
	if !hasData {
		return nil
	}

	var left string
	var err error
	for range dirTries {
		holder := hubdir.LastNode(dir)
		if holder != 0 && s.LifeState(holder) == membership.LifeAlive { // the hub serves the directory
			return nil
		}

		left, err = describeOpenData(ctx, Config{Dir: dir, Cluster: owner, MaxLevel: n.cfg.MaxLevel}, s.View().Hub)
		if !errors.Is(err, broker.ErrDirInUse) {
			break
		}
		if holder == 0 { // a hub without a node serves it, so it is not a program's own directory
			return nil
		}

		select {
		case <-time.After(dirPause):
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		}
	}

	switch {
	case err != nil:
		return fmt.Errorf("%w: the directory %s may have data that the hub lacks; to continue without it, remove Dir: %w", ErrInvalid, dir, err)
	case left != "":
		return fmt.Errorf("%w: the directory %s has %s, which the hub lacks: start the hub with `distgear hub --dir %s`, or move the directory away to continue without that data",
			ErrInvalid, dir, left, dir)
	}
	return nil
}

// describeOpenData opens the directory of cfg, and names some of its open work or shared data. It returns "" if there is
// none, or if the directory has the ledger with the ID joined: the hub then runs on a copy.
func describeOpenData(ctx context.Context, cfg Config, joined uint64) (_ string, err error) {
	cfg.Logger = slog.New(slog.DiscardHandler)
	reader, err := start(ctx, cfg, identity{})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, reader.Leave(ctx)) }()

	if reader.session.Load().View().Hub == joined {
		return "", nil
	}
	for _, what := range []string{proto.QueryExecutors, proto.QueryObjects} {
		for q := (ledger.Query{What: what}); ; {
			in, err := reader.api.Inspect(ctx, q)
			if err != nil {
				return "", err
			}
			if found := describePage(&in.Page); found != "" {
				return found, nil
			}
			if q.After = in.Page.Next; q.After == "" {
				break
			}
		}
	}
	return "", nil
}

// describePage names the first open work or shared data on a page, or returns "".
func describePage(p *proto.Page) string {
	for _, e := range p.Executors {
		switch open := e.Line + e.Delayed + e.Ready + e.Leased + e.Parked; {
		case e.Schedules > 0:
			return "schedules"
		case open > 0 && e.Name == proto.RunsExecutor:
			return "open durable runs"
		case open > 0 && e.Name != proto.LimitsExecutor:
			return fmt.Sprintf("open tasks of executor %q", e.Name)
		}
	}

	// The content of locks and the like ends with the session that holds them.
	lasting := []string{proto.KindMap.String(), proto.KindQueue.String(), proto.KindSpace.String(), proto.KindCounter.String(), proto.KindOfState}
	for _, o := range p.Objects {
		isInternal := strings.HasPrefix(o.Name, "distgear:") || strings.HasPrefix(o.Name, "distgear.")
		if !isInternal && slices.Contains(lasting, o.Kind) && (o.Entries > 0 || o.Value != 0) {
			return fmt.Sprintf("the %s %q", o.Kind, o.Name)
		}
	}
	return ""
}
