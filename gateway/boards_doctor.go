package gateway

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/shared"
)

// maxCheckedBoards limits the boards whose status a doctor reads, at three round trips each.
const maxCheckedBoards = 200

// doctor adds to shared.Doctor what package shared cannot know: the boards that wait for a node, and the health and the
// parked work of copies.
func (b nodeBackend) doctor(ctx context.Context) (shared.Health, error) {
	h, err := shared.Doctor(ctx, b.node)
	if err != nil || !h.Ledger.Open || h.Ledger.Trouble != "" {
		return h, err
	}

	findings, err := withBoardTimeout(ctx, b.findUnattendedBoards)
	if err != nil && !errors.Is(err, distgear.ErrNoNode) && !errors.Is(err, shared.ErrSessionLost) { // a hub that has just gone only makes the report shorter
		return h, err
	}
	h.Findings = append(h.Findings, findings...)
	h.Findings = append(h.Findings, b.findParkedWork(ctx)...)
	b.checkStates(ctx, &h)
	h.Well = len(h.Findings) == 0
	return h, nil
}

func (b nodeBackend) findUnattendedBoards(ctx context.Context) (findings []shared.Finding, err error) {
	names, _, err := collectUpTo(b.boardNames(ctx, ""), maxCheckedBoards)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		snapshot, err := b.board(name).Snapshot(ctx, 0)
		if isNoBoard(err) {
			continue
		}
		if err != nil {
			return findings, err
		}

		s := &snapshot.Status
		if s.Controller == "" && (s.Pending > 0 || s.State == blackboard.StateWorking && s.Offers > s.Failed) {
			findings = append(findings, shared.Finding{
				Code: "board",
				What: fmt.Sprintf("no node runs board %q; updates and orders that wait: %d, offers: %d", name, s.Pending, s.Offers),
				Do:   "start a program that calls its Run or Serve",
			})
		}
	}
	return findings, nil
}
