package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strconv"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

const (
	// The limit of a snapshot counts for levels and for the hypotheses of each.
	defaultBoardLimit, maxBoardLimit = 10, 100

	// boardTimeout limits a request about a board, whose objects would wait for a hub that is away.
	boardTimeout = 15 * time.Second
)

// boardBackend is the part of a backend for blackboards.
type boardBackend interface {
	boardNames(ctx context.Context, prefix string) iter.Seq2[string, error]
	board(name string) *blackboard.Board
}

func (b nodeBackend) boardNames(ctx context.Context, prefix string) iter.Seq2[string, error] {
	return blackboard.List(ctx, b.node, prefix)
}

func (b nodeBackend) board(name string) *blackboard.Board { return blackboard.New(b.node, name) }

type boardList struct {
	Boards []listedBoard `json:"boards"`
	More   bool          `json:"more,omitempty"`
}

type listedBoard struct {
	Name   string            `json:"name"`
	Status blackboard.Status `json:"status"`
}

type boardTrace struct {
	Records []blackboard.Record `json:"records"`
	More    bool                `json:"more,omitempty"`
}

type boardOrder struct {
	Board string            `json:"board"`
	Order blackboard.Kind   `json:"order"`
	Found blackboard.Status `json:"found"` // when the order arrived; its effect depends on that
}

// findBoard returns the board that a request names. It looks the name up first, because using a
// board would create its objects.
func (h *handler) findBoard(ctx context.Context, r *http.Request) (*blackboard.Board, error) {
	wanted := r.PathValue("board")
	for name, err := range h.backend.boardNames(ctx, wanted) {
		if err != nil {
			return nil, err
		}
		if name == wanted {
			return h.backend.board(name), nil
		}
	}
	return nil, fmt.Errorf("%w: board %q", shared.ErrNoObject, wanted)
}

// withBoardTimeout calls f. A hub that does not answer in time counts as unreachable.
func withBoardTimeout[T any](ctx context.Context, f func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, boardTimeout, fmt.Errorf("%w: the hub does not respond", distgear.ErrNoNode))
	defer cancel()
	return f(ctx)
}

// writeOrPollBoards responds with the result of fetch. If event is not empty and the client asks for
// a stream, it polls fetch and sends events of that name.
func (h *handler) writeOrPollBoards(w http.ResponseWriter, r *http.Request, event string, fetch func(context.Context) (any, error)) {
	if event != "" && wantsStream(r) {
		h.poll(w, r, event, problemOfObject, func(ctx context.Context) (any, error) { return withBoardTimeout(ctx, fetch) })
		return
	}

	v, err := withBoardTimeout(r.Context(), fetch)
	if err != nil {
		h.writeProblem(w, r, problemOfObject(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, v)
}

// listBoards serves GET /v1/boards.
func (h *handler) listBoards(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	q, p := parseQuery(r, "prefix", "limit")
	limit := 0
	if p == nil {
		limit, p = limitParam(q)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	h.writeOrPollBoards(w, r, "boards", func(ctx context.Context) (any, error) {
		names, more, err := collectUpTo(h.backend.boardNames(ctx, q.Get("prefix")), limit)
		list := boardList{[]listedBoard{}, more}
		for _, name := range names {
			s, err := h.backend.board(name).Snapshot(ctx, 0)
			if isNoBoard(err) {
				continue
			}
			if err != nil {
				return nil, err
			}
			list.Boards = append(list.Boards, listedBoard{name, s.Status})
		}
		return list, err
	})
}

// isNoBoard reports whether an error of a listed board means that it is gone, or is a counter whose
// name only looks like a board's.
func isNoBoard(err error) bool {
	return errors.Is(err, shared.ErrDestroyed) || errors.Is(err, distgear.ErrInvalid) || errors.Is(err, shared.ErrMismatch)
}

// showBoard serves GET /v1/boards/{board}.
func (h *handler) showBoard(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	q, p := parseQuery(r, "limit")
	limit := defaultBoardLimit
	if q.Has("limit") {
		if limit, _ = strconv.Atoi(q.Get("limit")); limit < 1 || limit > maxBoardLimit {
			p = badRequest(fmt.Sprintf("limit=%s is not from 1 to %d", q.Get("limit"), maxBoardLimit))
		}
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	h.writeOrPollBoards(w, r, "board", func(ctx context.Context) (any, error) {
		b, err := h.findBoard(ctx, r)
		if err != nil {
			return nil, err
		}
		return b.Snapshot(ctx, limit)
	})
}

// listBoardTrace serves GET /v1/boards/{board}/trace.
func (h *handler) listBoardTrace(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	q, p := parseQuery(r, "after", "limit")
	limit := 0
	if p == nil {
		limit, p = limitParam(q)
	}
	after, err := strconv.ParseUint(cmp.Or(r.Header.Get("Last-Event-ID"), q.Get("after"), "0"), 10, 53)
	if p == nil && err != nil {
		p = badRequest("after or Last-Event-ID is not the seq of a record")
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	if !wantsStream(r) {
		h.writeOrPollBoards(w, r, "", func(ctx context.Context) (any, error) { return h.readBoardTrace(ctx, r, after, limit) })
		return
	}

	s := stream{h: h, w: w, r: r, toProblem: problemOfObject}
	watch := func(ctx context.Context, _ record.RunID) iter.Seq2[boardTrace, error] {
		return h.followBoardTrace(ctx, r, after)
	}
	pump(&s, watch, func(page boardTrace) {
		s.open()
		for i := 0; i < len(page.Records) && !s.aborted; i++ {
			s.sendEvent("record", strconv.FormatUint(page.Records[i].Seq, 10), page.Records[i])
		}
	})
}

func (h *handler) readBoardTrace(ctx context.Context, r *http.Request, after uint64, limit int) (page boardTrace, err error) {
	b, err := h.findBoard(ctx, r)
	if err == nil {
		page.Records, page.More, err = collectUpTo(b.Trace(ctx, after), limit)
	}
	return page, err
}

// followBoardTrace yields the pages of a trace, and polls for more.
func (h *handler) followBoardTrace(ctx context.Context, r *http.Request, after uint64) iter.Seq2[boardTrace, error] {
	return func(yield func(boardTrace, error) bool) {
		for seen := false; ; seen = true {
			page, err := withBoardTimeout(ctx, func(ctx context.Context) (boardTrace, error) { return h.readBoardTrace(ctx, r, after, defaultLimit) })
			if seen && (errors.Is(err, distgear.ErrNoNode) || errors.Is(err, shared.ErrSessionLost)) {
				err = nil // the hub is away, and the trace waits there
			}
			if !yield(page, err) || err != nil {
				return
			}

			if len(page.Records) > 0 {
				after = page.Records[len(page.Records)-1].Seq
			}
			if page.More {
				continue
			}

			select {
			case <-time.After(pollInterval):
			case <-ctx.Done():
				return
			}
		}
	}
}

// explainHypothesis serves GET /v1/boards/{board}/why/{id}.
func (h *handler) explainHypothesis(w http.ResponseWriter, r *http.Request) {
	var id blackboard.ID
	_, p := parseQuery(r)
	if err := id.UnmarshalText([]byte(r.PathValue("id"))); err != nil {
		p = badRequest(err.Error())
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	h.writeOrPollBoards(w, r, "", func(ctx context.Context) (any, error) {
		b, err := h.findBoard(ctx, r)
		if err != nil {
			return nil, err
		}

		chain, err := b.Why(ctx, id)
		if err == nil && len(chain) == 0 {
			err = fmt.Errorf("%w: the trace has no event of hypothesis %v", shared.ErrNoObject, id)
		}
		return boardTrace{Records: chain}, err
	})
}

// orderBoard returns the handler of POST /v1/boards/{board}/VERB.
func (h *handler) orderBoard(order blackboard.Kind) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		reason, p := h.readReason(w, r, order == blackboard.Stopped)
		if p != nil {
			h.writeProblem(w, r, p)
			return
		}

		// An order that times out may have been stored, so the cause is not ErrNoNode.
		ctx, cancel := context.WithTimeout(r.Context(), boardTimeout)
		defer cancel()

		// The status is read first, because a stop ends the Run that follows the order.
		var found blackboard.Snapshot
		b, err := h.findBoard(ctx, r)
		if err == nil {
			found, err = b.Snapshot(ctx, 0)
		}

		switch {
		case err != nil:
		case order == blackboard.Paused:
			err = b.Pause(ctx)
		case order == blackboard.Stepped:
			err = b.Step(ctx)
		case order == blackboard.Resumed:
			err = b.Resume(ctx)
		default:
			err = b.Stop(ctx, cmp.Or(reason, "stopped by an operator"))
		}

		switch {
		case errors.Is(err, distgear.ErrUnknown):
			h.writeProblem(w, r, problemOfQuery(err))
		case err != nil:
			h.writeProblem(w, r, problemOfObject(err))
		default:
			h.writeJSON(w, r, http.StatusAccepted, boardOrder{r.PathValue("board"), order, found.Status})
		}
	}
}
