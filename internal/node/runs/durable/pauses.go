package durable

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/repair"
	"github.com/distgear/distgear/record"
)

// Node returns the client's node.
func (c *Client) Node() *nodeapi.Node { return c.node }

// Object returns the node's handle of the executor of the runs.
func (c *Client) Object() *ledger.Object { return c.exec.Object() }

// PauseSet returns the pauses that the ledger has sent to this owner, or nil.
func (c *Client) PauseSet() *runlog.PauseSet { return c.pauses.Load() }

// handlePauses handles proto.AuxPauses.
func (c *Client) handlePauses(list []byte) error {
	var targets []runlog.PauseTarget
	r := binenc.NewReader(list)
	for len(r.Rest()) > 0 {
		targets = append(targets, runlog.ReadPauseTarget(&r))
	}
	if r.Bad() {
		return machine.ErrMalformed
	}

	set := runlog.NewPauseSet(targets)
	c.pauses.Store(&set)
	return nil
}

// ReadPauses returns what the hub knows of a target or, if that is nil, all pauses, the oldest first.
func (c *Client) ReadPauses(ctx context.Context, target *runlog.PauseTarget) (page proto.PausesPage, err error) {
	q := ledger.Query{What: proto.QueryPauses, Target: target}
	for first := true; first || q.After != ""; first = false {
		in, err := c.node.Inspect(ctx, q)
		if err != nil {
			return page, err
		}

		if first {
			page = *in.Page.Pauses
		} else {
			page.Pauses = append(page.Pauses, in.Page.Pauses.Pauses...)
		}
		q.After = in.Page.Next
	}

	slices.SortStableFunc(page.Pauses, func(a, b proto.Pause) int { return int(a.Since - b.Since) })
	return page, nil
}

// Pauses implements distgear.Node.Pauses.
func (c *Client) Pauses(ctx context.Context) ([]record.Pause, error) {
	all := []record.Pause{}

	page, err := c.ReadPauses(ctx, nil)
	for i := range page.Pauses {
		all = append(all, pauseRecord(&page.Pauses[i]))
	}
	return all, err
}

func pauseRecord(p *proto.Pause) record.Pause {
	return record.Pause{PauseTarget: record.PauseTarget(p.PauseTarget), Reason: p.Reason, By: p.By, Since: time.UnixMilli(p.Since).UTC(), Waiting: p.Waiting}
}

// Pause implements distgear.Node.Pause.
func (c *Client) Pause(ctx context.Context, r record.PauseRequest) (record.PauseResult, error) {
	if strings.TrimSpace(r.Reason) == "" && !r.DryRun {
		return record.PauseResult{}, fmt.Errorf("%w: pause: field Reason is empty", fault.ErrInvalid)
	}
	page, existing, err := c.beginPauseChange(ctx, &r)
	if err != nil {
		return record.PauseResult{}, err
	}
	if existing != nil {
		return record.PauseResult{Pause: pauseRecord(existing)}, nil
	}

	p := proto.Pause{
		PauseTarget: runlog.PauseTarget(r.PauseTarget), Reason: taskqueue.ShortenMessage(r.Reason), By: audit.Who(ctx),
		Since: c.cfg.Now().UnixMilli(), Waiting: page.Waiting,
	}
	if page.UnknownName && r.Action != "" { // the ledger of a process that is alone has no members
		own := c.cfg.Actions()
		page.UnknownName, page.Similar = !slices.Contains(own, r.Action), spelling.Similar(r.Action, append(page.Similar, own...))
	}
	if !r.Force {
		if err = checkNewPause(p.PauseTarget, &page); err == nil {
			err = c.checkUseOfName(ctx, p.PauseTarget, page.Waiting)
		}
	}
	if err != nil {
		return record.PauseResult{}, fmt.Errorf("%w (force pauses it all the same)", err)
	}

	full := page.Total >= proto.MaxPauses
	if !r.DryRun {
		answer, err := c.sendPause(ctx, proto.OperatorPause, &p)
		if err != nil {
			return record.PauseResult{}, err
		}
		full = answer.Code == machine.Refused
	}
	if full {
		return record.PauseResult{}, fmt.Errorf("%w: there are %d pauses, which is the limit: resume one first", fault.ErrInvalid, proto.MaxPauses)
	}
	return record.PauseResult{Pause: pauseRecord(&p), Changed: true}, nil
}

// checkNewPause returns an error if a pause would probably not hold back what the operator means.
func checkNewPause(t runlog.PauseTarget, page *proto.PausesPage) error {
	switch err := repair.NameError(t, page); {
	case err != nil:
		return err
	case page.UnusedKey:
		return repair.UnknownError(fmt.Sprintf("no open or recent durable run or task has the key %q", t.Key))
	}
	return nil
}

// checkUseOfName is checkNewPause for what only the nodes know. The pause would hold back so many runs and tasks now.
func (c *Client) checkUseOfName(ctx context.Context, t runlog.PauseTarget, waiting int) error {
	name := t.Event + t.Action
	if name == "" {
		return nil
	}

	use := c.cfg.AskAboutName(ctx, name)
	if t.Action != "" && use.IsEvent && !use.IsAction && waiting == 0 {
		return fmt.Errorf("%w: %q is an event, not an action, and the runs of an event that is not durable cannot be paused", fault.ErrInvalid, name)
	}

	var unpaused []string
	for _, former := range use.Formerly {
		other := runlog.PauseTarget{Event: former, Key: t.Key}
		if t.Action != "" {
			other = runlog.PauseTarget{Action: former, Key: t.Key}
		}
		page, err := c.ReadPauses(ctx, &other)
		if err != nil {
			return err
		}
		if len(page.Pauses) == 0 {
			unpaused = append(unpaused, other.String())
		}
	}
	if len(unpaused) > 0 {
		return fmt.Errorf("%w: work that is stored or sent under a former name of %q would continue: first pause %s", fault.ErrInvalid, name, strings.Join(unpaused, ", and "))
	}
	return nil
}

// EndPause implements distgear.Node.Resume.
func (c *Client) EndPause(ctx context.Context, r record.PauseRequest) (record.PauseResult, error) {
	_, existing, err := c.beginPauseChange(ctx, &r)
	if err != nil {
		return record.PauseResult{}, err
	}
	if existing == nil {
		page, _ := c.ReadPauses(ctx, nil) // only for suggestions
		return record.PauseResult{}, notPausedError(runlog.PauseTarget(r.PauseTarget), page.Pauses)
	}

	if !r.DryRun {
		if _, err := c.sendPause(ctx, proto.OperatorResume, existing); err != nil {
			return record.PauseResult{}, err
		}
		c.node.Logger.Info("an operator has ended a pause", "of", existing.String(), "reason", r.Reason, "by", audit.Who(ctx))
	}
	return record.PauseResult{Pause: pauseRecord(existing), Changed: true}, nil
}

func notPausedError(t runlog.PauseTarget, pauses []proto.Pause) error {
	var all []string
	for i := range pauses {
		all = append(all, pauses[i].String())
	}
	return repair.UnknownError(fmt.Sprintf("there is no pause of %s%s", t, spelling.Suggest(spelling.Similar(t.String(), all))))
}

// beginPauseChange checks a request, and returns what the hub knows of its target. existing is nil unless that is paused.
func (c *Client) beginPauseChange(ctx context.Context, r *record.PauseRequest) (page proto.PausesPage, existing *proto.Pause, err error) {
	target := runlog.PauseTarget(r.PauseTarget)
	if !target.IsValid() || !utf8.ValidString(target.String()) {
		return page, nil, fmt.Errorf("%w: a pause needs an event, an action or a key, or one of the first two with a key, each as text of at most 512 bytes", fault.ErrInvalid)
	}

	page, err = c.ReadPauses(ctx, &target)
	if len(page.Pauses) > 0 {
		existing = &page.Pauses[0]
	}
	return page, existing, err
}

func (c *Client) sendPause(ctx context.Context, what uint64, p *proto.Pause) (ledger.Answer, error) {
	defer c.noteOperated()
	return repair.Operate(ctx, c.Object(), proto.Op{Verb: proto.VerbTaskOperate, A: what, Val: proto.AppendPause(nil, p)})
}
