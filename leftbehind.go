package distgear

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/hub"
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
	owner, hasData := hubdir.ReadOwner(dir)
	if !hasData {
		return nil
	}

	var (
		left     string
		ledgerID uint64
		descent  hubdir.Versions
		err      error
	)
	for range dirTries {
		in, askErr := n.api.Inspect(ctx, ledger.Query{What: ledger.Status})
		if askErr != nil {
			return fmt.Errorf("asking the hub whether it has the data of the directory %s: %w", dir, askErr)
		}

		// Being a member is not enough for the holder: a restored hub takes the members of its backup to be alive.
		holder, host := hubdir.LastNode(dir), s.View().Named(in.Hub.Name)
		descent = in.Hub.DirVersions
		if host != nil && host.Life == holder || isReplica(dir, owner, in.Hub) || verifyHandover(dir, s.View().Hub, descent) {
			return nil
		}

		left, ledgerID, err = n.inspectDir(ctx, owner)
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

	switch version := hubdir.ReadVersions(dir).Latest(); {
	case err != nil:
		return fmt.Errorf("%w: the directory %s may have data that the hub lacks; to continue without it, remove Dir: %w", ErrInvalid, dir, err)
	case left == "":
	case ledgerID != s.View().Hub && owner.Hubs > 1:
		return fmt.Errorf("%w: the directory %s of one of three hubs has %s, which the hub lacks: join those hubs, start the hub on the result of `distgear restore %s NEW --one-of-three`, or remove Dir to continue without that data",
			ErrInvalid, dir, left, dir)
	case ledgerID != s.View().Hub:
		return fmt.Errorf("%w: the directory %s has %s, which the hub lacks: start the hub with `distgear hub --dir %s`, or move the directory away to continue without that data",
			ErrInvalid, dir, left, dir)
	case descent.Excludes(version):
		return fmt.Errorf("%w: the directory %s has %s, and was used after the hub's data were copied from it: copy it again, or move it away to continue without its later changes",
			ErrInvalid, dir, left)
	case version == 0: // releases without versions leave no trace of a later use, and their programs must go on joining
	case !verifyHandover(dir, ledgerID, descent): // again, since the check of another process may have disturbed the first try
		return fmt.Errorf("%w: the directory %s has %s, and may have been used after the hub's data were copied from it: if it was not, remove Dir or move the directory away; otherwise copy it again",
			ErrInvalid, dir, left)
	}
	return nil
}

// isReplica reports whether dir belongs to one of the three hubs that the node has joined.
func isReplica(dir string, owner hubdir.Owner, st *ledger.HubStatus) bool {
	if owner.Hubs == 1 || st.Peers == 0 || st.Dir == "" || st.Cluster != owner.Cluster {
		return false
	}
	isHubs := func(group string) bool { return slices.Contains(st.LogGroups, group) }
	return len(st.LogGroups) == 0 || slices.ContainsFunc(hubdir.LogGroups(dir, owner.Cluster), isHubs) // release 0.5.0 names none
}

// verifyHandover reports whether a ledger descends from the present content of dir, and records that in dir.
func verifyHandover(dir string, ledgerID uint64, descent hubdir.Versions) bool {
	version := hubdir.ReadVersions(dir).Latest()
	if descent.Includes(version) {
		hubdir.RecordHandover(dir, ledgerID, version)
		return true
	}
	return !descent.Excludes(version) && hubdir.WasHandedOver(dir, ledgerID, version)
}

// inspectDir opens the node's Dir, and returns the result of describeData and the ID of the ledger. A copy of
// a directory has the same ID.
func (n *Node) inspectDir(ctx context.Context, owner hubdir.Owner) (data string, ledgerID uint64, err error) {
	cfg := Config{Dir: n.cfg.Dir, Cluster: owner.Cluster, MaxLevel: n.cfg.MaxLevel, Logger: slog.New(slog.DiscardHandler)}
	if owner.Hubs > 1 { // a single hub can open only a restored copy
		temp, err := os.MkdirTemp("", "distgear-inspect-")
		if err != nil {
			return "", 0, err
		}
		defer func() { _ = os.RemoveAll(temp) }() // its name says what it was

		cfg.Dir = filepath.Join(temp, "copy")
		if _, err := hub.Restore(ctx, n.cfg.Dir, cfg.Dir, hub.RestoreConfig{Cluster: cfg.Cluster, OneOfThree: true, Logger: cfg.Logger}); err != nil {
			return "", 0, err
		}
	}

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

	for i := range p.Objects {
		switch o := &p.Objects[i]; {
		case !hasLastingData(o):
		case o.Kind == proto.KindCounter.String() && o.Param == proto.OnceCounter:
			return fmt.Sprintf("the Once %q", o.Name)
		default:
			return fmt.Sprintf("the %s %q", o.Kind, o.Name)
		}
	}
	return ""
}

// hasLastingData reports whether an object has a program's data. The content of locks and the like ends with the
// session that holds them. A Once is a counter.
func hasLastingData(o *proto.ObjectState) bool {
	if o.Kind == proto.KindOfState { // its name is internal
		return true
	}
	if strings.HasPrefix(o.Name, "distgear:") || strings.HasPrefix(o.Name, "distgear.") {
		return false
	}

	switch o.Kind {
	case proto.KindMap.String(), proto.KindQueue.String(), proto.KindSpace.String(), proto.KindCounter.String(), proto.KindWaitGroup.String():
		return o.Entries > 0 || o.Value != 0
	case proto.KindLatch.String():
		return uint64(o.Value) < o.Param // Value IDs are missing
	}
	return false
}
