package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// A jsonSpace is a space with entries of any type.
type jsonSpace = space.Space[json.RawMessage]

// maxTakeWait is the longest that a take waits. It bounds how long a client that has vanished without closing
// its connection can be handed entries.
const maxTakeWait = 5 * time.Minute

type spaceList struct {
	Spaces []space.Info `json:"spaces"`
	More   bool         `json:"more,omitempty"`
}

type spaceEntry struct {
	ID       space.ID        `json:"id"`
	Revision shared.Revision `json:"revision"`
	Value    json.RawMessage `json:"value"`
	TTL      time.Duration   `json:"ttl,omitempty"`
	Attempts int             `json:"attempts,omitempty"`
}

func spaceEntryOf(e *space.Entry[json.RawMessage]) spaceEntry {
	return spaceEntry{e.ID, e.Revision, e.Value, e.TTL, e.Attempts}
}

type entryList struct {
	Entries []spaceEntry `json:"entries"`
	More    bool         `json:"more,omitempty"`
}

type spaceChange struct {
	Kind   string     `json:"kind"`
	Number uint64     `json:"number"`
	Entry  spaceEntry `json:"entry"`
}

// findSpace serves GET /v1/spaces/{name}.
func (h *handler) findSpace(w http.ResponseWriter, r *http.Request) {
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	name := r.PathValue("name")
	v, err := h.backend.inspect(r.Context(), inspectSpaces, listQuery{prefix: name, limit: 1})
	list, _ := v.(spaceList)
	if err == nil && (len(list.Spaces) == 0 || list.Spaces[0].Name != name) {
		err = noSpaceError(name)
	}
	if err != nil {
		h.writeProblem(w, r, problemOfObject(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, list.Spaces[0])
}

// withSpace calls use with the space of a request.
//
// The first operation of a node after a space was destroyed fails, even if there is a new space of that name.
// It has had no effect, so withSpace tries once more.
func (h *handler) withSpace(ctx context.Context, r *http.Request, create bool, use func(*jsonSpace) error) error {
	for retried := false; ; retried = true {
		s, err := h.backend.openSpace(ctx, r.PathValue("name"), create)
		if err == nil {
			err = use(s)
		}
		if retried || !errors.Is(err, shared.ErrDestroyed) {
			return err
		}
	}
}

// parseMatchQuery parses a query with patterns in "match", and with the given other parameters.
func parseMatchQuery(r *http.Request, names ...string) (url.Values, []space.Pattern, *problem) {
	q, p := parseQuery(r, append(names, "match")...)
	if p != nil {
		return nil, nil, p
	}

	patterns := make([]space.Pattern, len(q["match"]))
	for i, text := range q["match"] {
		var err error
		if patterns[i], err = space.Parse(text); err != nil {
			return nil, nil, badRequest(err.Error())
		}
	}
	return q, patterns, nil
}

// countEntries serves GET /v1/spaces/{name}/count.
func (h *handler) countEntries(w http.ResponseWriter, r *http.Request) {
	_, patterns, p := parseMatchQuery(r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	var count int
	err := h.withSpace(r.Context(), r, false, func(s *jsonSpace) (err error) {
		count, err = s.Count(r.Context(), patterns...)
		return err
	})
	if err != nil {
		h.writeProblem(w, r, problemOfObject(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, map[string]int{"count": count})
}

// listEntries serves GET /v1/spaces/{name}/entries.
func (h *handler) listEntries(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	q, patterns, p := parseMatchQuery(r, "limit")
	limit := 0
	if p == nil {
		limit, p = limitParam(q)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}
	if wantsStream(r) {
		h.watchEntries(w, r, limit, patterns)
		return
	}

	var list entryList
	err := h.withSpace(r.Context(), r, false, func(s *jsonSpace) (err error) {
		list, err = firstEntries(r.Context(), s, limit, patterns)
		return err
	})
	if err != nil {
		h.writeProblem(w, r, problemOfObject(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, list)
}

func firstEntries(ctx context.Context, s *jsonSpace, limit int, patterns []space.Pattern) (entryList, error) {
	entries, err := s.First(ctx, limit+1, patterns...)
	list := entryList{make([]spaceEntry, min(limit, len(entries))), len(entries) > limit}
	for i := range list.Entries {
		list.Entries[i] = spaceEntryOf(&entries[i])
	}
	return list, err
}

// watchEntries streams the matches, and then their changes.
func (h *handler) watchEntries(w http.ResponseWriter, r *http.Request, limit int, patterns []space.Pattern) {
	watch := func(ctx context.Context, _ record.RunID) iter.Seq2[any, error] {
		return func(yield func(any, error) bool) {
			var list entryList
			var changes iter.Seq2[space.Change[json.RawMessage], error]
			err := h.withSpace(ctx, r, false, func(s *jsonSpace) (err error) {
				if _, err = s.Count(ctx); err == nil { // Watch would report a destroyed space too late for withSpace
					changes = s.Watch(ctx, patterns...) // before the list, so that no change is missed; it ends with ctx
					list, err = firstEntries(ctx, s, limit, patterns)
				}
				return err
			})
			if !yield(list, err) || err != nil {
				return
			}

			for c, err := range changes {
				if !yield(spaceChange{c.Kind.String(), c.Number, spaceEntryOf(&c.Entry)}, err) {
					return
				}
			}
		}
	}

	s := stream{h: h, w: w, r: r, toProblem: problemOfObject}
	pump(&s, watch, func(v any) {
		if _, isList := v.(entryList); isList {
			s.sendEvent("entries", "", v)
		} else {
			s.sendEvent("change", "", v)
		}
	})
}

// writeEntry serves POST /v1/spaces/{name}/entries.
func (h *handler) writeEntry(w http.ResponseWriter, r *http.Request) {
	entry, opts, p := h.readEntry(w, r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	var id space.ID
	err := h.withSpace(r.Context(), r, true, func(s *jsonSpace) (err error) {
		id, err = s.Write(r.Context(), entry, opts...)
		return err
	})
	if err != nil {
		h.writeProblem(w, r, problemOfChange(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, map[string]space.ID{"id": id})
}

func (h *handler) readEntry(w http.ResponseWriter, r *http.Request) (entry json.RawMessage, opts []space.WriteOption, p *problem) {
	q, p := parseQuery(r, "ttl")
	if p == nil {
		p = refuseOwnName(r.PathValue("name"))
	}
	if p != nil {
		return nil, nil, p
	}
	if q.Has("ttl") {
		ttl, err := durations.Parse(q.Get("ttl"))
		if err != nil {
			return nil, nil, badRequest("ttl: " + err.Error())
		}
		opts = append(opts, space.TTL(ttl))
	}

	body, p := h.readBody(w, r)
	if p == nil {
		body, p = requiredJSON(body)
	}
	var compact bytes.Buffer
	_ = json.Compact(&compact, body) // it is JSON unless p is set
	return compact.Bytes(), opts, p
}

// refuseOwnName keeps clients from changing DistGear's own objects, and from taking their names first. That
// of the audit is among them.
func refuseOwnName(name string) *problem {
	if strings.HasPrefix(name, "distgear:") || strings.HasPrefix(name, "distgear.") || strings.Contains(name, "\x00") {
		return badRequest(fmt.Sprintf("%q belongs to DistGear itself, and can only be read", name))
	}
	return nil
}

// A takeRequest is the body of a take.
type takeRequest struct {
	pattern space.Pattern
	limit   int
	wait    time.Duration
	create  bool
}

// takeEntries serves POST /v1/spaces/{name}/take.
func (h *handler) takeEntries(w http.ResponseWriter, r *http.Request) {
	t, p := h.readTake(w, r)
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	var values []json.RawMessage
	err := h.withSpace(r.Context(), r, t.create, func(s *jsonSpace) (err error) {
		values, err = t.take(r.Context(), s)
		return err
	})
	if err != nil {
		h.writeProblem(w, r, problemOfChange(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, map[string][]json.RawMessage{"values": append([]json.RawMessage{}, values...)})
}

func (t *takeRequest) take(ctx context.Context, s *jsonSpace) ([]json.RawMessage, error) {
	// The first attempt has no deadline, so that a wait shorter than a round trip still gets what is there.
	values, err := s.TryTakeUpTo(ctx, t.limit, t.pattern)
	if err != nil || len(values) > 0 || t.wait == 0 {
		return values, err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, t.wait, errWaitExpired)
	defer cancel()
	values, err = s.TakeUpTo(ctx, t.limit, t.pattern)
	if errors.Is(err, errWaitExpired) && !errors.Is(err, shared.ErrSessionLost) { // an entry that comes late goes back
		return nil, nil
	}
	return values, err
}

func (h *handler) readTake(w http.ResponseWriter, r *http.Request) (t takeRequest, p *problem) {
	if p = refuseOwnName(r.PathValue("name")); p != nil {
		return t, p
	}

	// An empty body is refused. It is typically an unset shell variable, and would take any entry.
	var match, wait json.RawMessage
	var unread bool
	t.limit = 1
	p = h.readArguments(w, r, `{"match": …, "limit": …, "wait": …, "unread": true}`,
		map[string]any{"match": &match, "limit": &t.limit, "wait": &wait, "create": &t.create, "unread": &unread})
	if p != nil {
		return t, p
	}
	if !unread {
		return t, badRequest(fmt.Sprintf(`the entries would be lost with the response: GET …/entries first, and POST /v1/transactions with `+
			`{"then": [{"do": "remove", "space": %q, "id": …, "revision": …}]}; or accept the loss with "unread": true`, r.PathValue("name")))
	}
	return t, t.complete(match, wait)
}

// complete parses the members of a take that have several forms, and checks all.
func (t *takeRequest) complete(match, wait json.RawMessage) *problem {
	var text string
	if json.Unmarshal(match, &text) != nil {
		text = string(match)
	} else if strings.TrimSpace(text) == "" {
		return badRequest("match is empty; leave it out to take any entry")
	}
	var err error
	if t.pattern, err = space.Parse(text); err != nil {
		return badRequest(err.Error())
	}

	if wait != nil && string(wait) != "null" {
		if t.wait, err = durations.Parse(strings.Trim(string(wait), `"`)); err != nil {
			return badRequest("wait: " + err.Error())
		}
	}

	switch {
	case t.wait < 0 || t.wait > maxTakeWait:
		return badRequest(fmt.Sprintf("wait is %v, and not from 0 to %v; take again after an empty response", t.wait, maxTakeWait))
	case t.limit < 1 || t.limit > maxLimit:
		return badRequest(fmt.Sprintf("limit is %d, and not from 1 to %d", t.limit, maxLimit))
	}
	return nil
}

func noSpaceError(name string) error {
	return fmt.Errorf("%w: there is no space %q", shared.ErrNoObject, name)
}

func (b nodeBackend) listSpaces(ctx context.Context, q listQuery) (l spaceList, err error) {
	l.Spaces, l.More, err = collectUpTo(space.Spaces(ctx, b.node, q.prefix), q.limit)
	return l, err
}

// openSpace looks the name up first, unless it may create the space: any operation would create it, and the
// node would keep it until it leaves.
func (b nodeBackend) openSpace(ctx context.Context, name string, create bool) (*jsonSpace, error) {
	if !create {
		page, err := shared.Values(ctx, b.node, name, "", 1)
		switch {
		case errors.Is(err, shared.ErrNoObject):
			return nil, noSpaceError(name)
		case err != nil:
			return nil, err
		case page.Kind != "space":
			return nil, fmt.Errorf("%w: %q is a %s, not a space", shared.ErrNoObject, name, page.Kind)
		}
	}
	return space.New[json.RawMessage](b.node, name), nil
}
