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
)

// A node that joins another process's hub, or hosts one on an external NATS, does not use the ledger in its Dir. This
// file refuses that start if the directory has data that the program would miss. Work that has succeeded is harmless.

// Several processes may check one directory at the same time, and take turns.
const (
	dirTries = 100
	dirPause = 100 * time.Millisecond
)

// checkNothingLeftBehind returns an error if Dir has open or failed work or shared data that the node's hub lacks.
//
// It runs after the node has joined. Before that, the hub may be about to start on this very directory, and would
// find it locked.
func (n *Node) checkNothingLeftBehind(ctx context.Context) error {
	dir, s := n.cfg.Dir, n.session.Load()
	owner, hasData := hubdir.SingleOwner(dir)
	if !hasData {
		return nil
	}

	var (
		left         string
		ledgerID     uint64
		wasUsedSince bool
		err          error
	)
	for range dirTries {
		in, askErr := n.api.Inspect(ctx, ledger.Query{What: ledger.Status})
		if askErr != nil {
			return fmt.Errorf("asking the hub whether it has the data of the directory %s: %w", dir, askErr)
		}

		// Being a member is not enough for the holder: a restored hub takes the members of its backup to be alive.
		holder, host := hubdir.LastNode(dir), s.View().Named(in.Hub.Name)
		descent, version := hubdir.Versions(in.Hub.DirVersions), hubdir.ReadVersions(dir).Latest()
		if host != nil && host.Life == holder || descent.Includes(version) { // the hub runs on the directory, or on a whole copy
			return nil
		}
		wasUsedSince = descent.Excludes(version)

		left, ledgerID, err = inspectDir(ctx, Config{Dir: dir, Cluster: owner, MaxLevel: n.cfg.MaxLevel})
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
	case left == "":
	case ledgerID != s.View().Hub:
		return fmt.Errorf("%w: the directory %s has %s, which the hub lacks: start the hub with `distgear hub --dir %s`, or move the directory away to continue without that data",
			ErrInvalid, dir, left, dir)
	case wasUsedSince:
		return fmt.Errorf("%w: the directory %s has %s, and was used after the hub's data were copied from it: copy it again, or move it away to continue without its later changes",
			ErrInvalid, dir, left)
	}
	return nil
}

// inspectDir opens the directory of cfg, and returns the result of describeData and the ID of the ledger. A copy of
// a directory has the same ID.
func inspectDir(ctx context.Context, cfg Config) (data string, ledgerID uint64, err error) {
	cfg.Logger = slog.New(slog.DiscardHandler)
	reader, err := start(hubdir.ForInspection(ctx), cfg, false)
	if err != nil {
		return "", 0, err
	}

	data, err = reader.describeData(ctx)
	ledgerID = reader.session.Load().View().Hub
	return data, ledgerID, errors.Join(err, reader.Leave(ctx))
}

// describeData names some of the open or failed work or the shared data in the node's ledger. It returns "" if there is none.
func (n *Node) describeData(ctx context.Context) (string, error) {
	for _, what := range []string{proto.QueryExecutors, proto.QueryObjects} {
		for q := (ledger.Query{What: what}); ; {
			in, err := n.api.Inspect(ctx, q)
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

// describePage is describeData for one page.
func describePage(p *proto.Page) string {
	for _, e := range p.Executors {
		switch open := e.Line + e.Delayed + e.Ready + e.Leased + e.Parked; {
		case e.Schedules > 0:
			return "schedules"
		case open > 0 && e.Name == proto.RunsExecutor:
			return "open durable runs"
		case open > 0 && e.Name != proto.LimitsExecutor:
			return fmt.Sprintf("open tasks of executor %q", e.Name)
		case e.States["failed"] > 0 && e.Name == proto.RunsExecutor:
			return "failed runs"
		case e.States["failed"] > 0 && e.Name != proto.LimitsExecutor:
			return fmt.Sprintf("failed tasks of executor %q", e.Name)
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
