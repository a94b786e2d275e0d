package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/record"
)

const (
	eventStream = "text/event-stream"
	jsonType    = "application/json"
)

// wantsStream reports whether the client prefers server-sent events to a JSON document. Accept
// must name them explicitly: a client that accepts */* does not expect an endless response. If
// both have the same quality the stream wins, since the client chose to name it.
func wantsStream(r *http.Request) bool {
	if r.Method != http.MethodGet { // HEAD asks about the document, which has a length
		return false
	}

	stream, named := acceptQuality(r.Header, eventStream)
	document, _ := acceptQuality(r.Header, jsonType)
	return named && stream > 0 && stream >= document
}

// refusesStream reports whether Accept explicitly excludes server-sent events.
func refusesStream(r *http.Request) bool {
	q, named := acceptQuality(r.Header, eventStream)
	return named && q == 0
}

// acceptQuality returns the quality that Accept gives to a media type (RFC 9110, 12.5.1), from
// 0 (not acceptable) to 1, and reports whether Accept names the type itself rather than a range.
func acceptQuality(head http.Header, kind string) (q float64, named bool) {
	family, _, _ := strings.Cut(kind, "/")
	best := 0 // specificity of the best match so far; the most specific range wins
	for _, accept := range head.Values("Accept") {
		for element := range strings.SplitSeq(accept, ",") {
			media, params, _ := strings.Cut(element, ";")
			exact := 0
			switch strings.ToLower(strings.TrimSpace(media)) {
			case kind:
				exact = 3
			case family + "/*":
				exact = 2
			case "*/*":
				exact = 1
			}

			if exact == 0 || exact < best {
				continue
			}
			if of := parseQValue(params); exact > best || of > q {
				q = of
			}
			best = exact
		}
	}
	return q, best == 3
}

// parseQValue returns the q parameter of a media range, or 1 if it is missing or invalid.
func parseQValue(params string) float64 {
	for param := range strings.SplitSeq(params, ";") {
		name, value, _ := strings.Cut(param, "=")
		if strings.EqualFold(strings.TrimSpace(name), "q") {
			if q, err := strconv.ParseFloat(strings.TrimSpace(value), 64); err == nil && q >= 0 && q <= 1 {
				return q
			}
		}
	}
	return 1
}

// requireStream guards a route that serves only a stream. If the client excludes streams, it
// responds with 406 and returns true.
func (h *handler) requireStream(w http.ResponseWriter, r *http.Request) (refused bool) {
	if !refusesStream(r) {
		return false
	}
	h.writeProblem(w, r, refusal(http.StatusNotAcceptable, "not-acceptable", "there are only server-sent events here, and Accept refuses "+eventStream))
	return true
}

// endEventID is the ID of a stream's last event. A client that reconnects with it, as browsers
// do, gets 204 and stops reconnecting.
const endEventID = "end"

// stream writes server-sent events. It is not safe for concurrent use.
//
// The header is not written until the first event or heartbeat, so that an early error can
// still be sent as a problem document with its own status.
type stream struct {
	h         *handler
	w         http.ResponseWriter
	r         *http.Request
	run       record.RunID         // the watched run, if any
	toProblem func(error) *problem // nil means problemOfRun
	opened    bool                 // the header is written: problems are now sent as events
	aborted   bool                 // the stream ended before the watch did
}

// pump calls each for every value that watch yields, and sends heartbeats in between. It returns
// when the watch ends or fails, the client disconnects, or the gateway stops. The watch runs on
// its own goroutine, which pump waits for.
func pump[T any](s *stream, watch func(context.Context, record.RunID) iter.Seq2[T, error], each func(T)) {
	type item struct {
		v   T
		err error
	}

	visit := visitOf(s.r)
	if p := visit.account.openStream(); p != nil {
		s.refuse(p)
		return
	}
	defer visit.account.closeStream()

	ctx, cancel := context.WithCancel(s.r.Context())
	items := make(chan item) // unbuffered: a slow client slows the watch, which then merges changes
	defer func() {
		cancel()
		for range items { // wait for the goroutine
		}
	}()

	go func() {
		defer close(items)
		for v, err := range watch(ctx, s.run) {
			select {
			case items <- item{v, err}:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return
			}
		}
	}()

	beat := time.NewTicker(s.h.cfg.Heartbeat)
	defer beat.Stop()
	for {
		select {
		case it, ok := <-items:
			// A stopping server closes quit and later ends the watch. If both have happened, select
			// may take this case, and the client must still learn why the stream ends.
			if errors.Is(context.Cause(ctx), errStopping) {
				s.stop()
				return
			}
			if !ok {
				s.aborted = s.aborted || ctx.Err() != nil
				return
			}
			if it.err != nil {
				s.fail(it.err)
				return
			}
			if s.stillAllowed(visit) {
				each(it.v)
			}
		case <-beat.C:
			if s.stillAllowed(visit) {
				s.sendHeartbeat()
			}
		case <-s.h.quit:
			s.stop()
		}
		if s.aborted {
			return
		}
	}
}

func (s *stream) sendHeartbeat() {
	s.open()
	s.send(": still here\n\n")
}

// startHeartbeat sends heartbeats from another goroutine, which holds mu for each, until stop is called.
func (s *stream) startHeartbeat(mu *sync.Mutex) (stop func()) {
	stopped := make(chan struct{})
	var beating sync.WaitGroup
	beating.Go(func() {
		for beat := time.Tick(s.h.cfg.Heartbeat); ; {
			select {
			case <-stopped:
				return
			case <-beat:
			}
			mu.Lock()
			s.sendHeartbeat()
			mu.Unlock()
		}
	})
	return func() {
		close(stopped)
		beating.Wait()
	}
}

// stillAllowed reports whether the client may still see what the stream sends, and ends the stream if not.
func (s *stream) stillAllowed(v *visit) bool {
	right := v.route.right
	if v.route.view != nil && v.view == nil {
		right = rights.Look // the stream has begun with values
	}
	if s.h.stillMay(s.r, v, right) {
		s.h.auditRead(s.r) // a stream may last for many periods
		return true
	}
	s.refuse(refusal(http.StatusUnauthorized, "unauthorized", "the rights have changed since the stream began"))
	return false
}

// stillMay reports whether the client of a long request still has the right with which it was admitted.
func (h *handler) stillMay(r *http.Request, v *visit, right rights.Right) bool {
	if v.table == nil || v.byTicket && v.table == h.rights.Table() {
		return true
	}
	now, p := h.authenticate(r, "")
	return p == nil && now.May(right)
}

// stop ends the stream because the gateway is stopping. It announces that in an event for
// programs and in a comment for people.
func (s *stream) stop() {
	s.sendEvent("stopping", "", struct {
		Detail string `json:"detail"`
	}{"the gateway is stopping; the watched work continues"})
	s.send(": the gateway is stopping\n\n")
	s.aborted = true
}

// completed reports whether the watch ended by itself and all its values were sent.
func (s *stream) completed() bool { return !s.aborted }

// open writes the status and header, unless it has already. For HEAD, that ends the stream.
func (s *stream) open() {
	if s.opened {
		return
	}
	s.opened = true

	head := s.w.Header()
	head.Set("Content-Type", eventStream)
	head.Set("X-Accel-Buffering", "no") // nginx would keep events until its buffer is full
	s.w.WriteHeader(http.StatusOK)

	if s.r.Method == http.MethodHead {
		s.aborted = true
		return
	}
	s.send("")
}

// sendEvent sends one event. An empty id leaves the client's last event ID unchanged.
func (s *stream) sendEvent(name, id string, v any) {
	view := visitOf(s.r).view
	if _, isProblem := v.(*problem); isProblem {
		view = nil
	}
	data := view.encode(v)

	var b strings.Builder
	if id != "" {
		b.WriteString("id: " + id + "\n")
	}
	b.WriteString("event: " + name + "\ndata: ")
	b.Write(data) // one line: JSON has its newlines escaped
	b.WriteString("\n\n")

	s.open()
	s.send(b.String())
}

// send writes and flushes text within Config.Write. A failure aborts the stream.
func (s *stream) send(text string) {
	if s.r.Method == http.MethodHead {
		return
	}

	rc := http.NewResponseController(s.w)
	_ = rc.SetWriteDeadline(time.Now().Add(s.h.cfg.Write))
	_, err := s.w.Write([]byte(text))
	if err == nil {
		err = rc.Flush()
	}
	if err != nil { // the client has disconnected or is too slow
		s.aborted = true
	}
	_ = rc.SetWriteDeadline(time.Time{})
}

// fail reports err and ends the stream.
func (s *stream) fail(err error) {
	defer func() { s.aborted = true }()
	if s.r.Context().Err() != nil {
		return
	}

	var p *problem
	if s.toProblem != nil {
		p = s.toProblem(err)
	} else {
		p = problemOfRun(err, s.run)
	}
	s.refuse(p)
}

// refuse ends the stream with a problem document if the header is not yet written, and with an
// "error" event otherwise.
func (s *stream) refuse(p *problem) {
	s.aborted = true
	if !s.opened {
		s.h.writeProblem(s.w, s.r, p)
		return
	}
	p.Type, p.Title = typeBase+p.slug, titles[p.slug]
	s.sendEvent("error", "", p)
}

// pollInterval is how often poll repeats its query.
const pollInterval = time.Second

// poll streams the result of fetch as events with the given name: once immediately, and again
// whenever the result changes.
func (h *handler) poll(w http.ResponseWriter, r *http.Request, name string, toProblem func(error) *problem, fetch func(context.Context) (any, error)) {
	s := stream{h: h, w: w, r: r, toProblem: toProblem}
	watch := func(ctx context.Context, _ record.RunID) iter.Seq2[json.RawMessage, error] {
		return func(yield func(json.RawMessage, error) bool) {
			tick := time.NewTicker(pollInterval)
			defer tick.Stop()

			var last []byte
			for {
				v, err := fetch(ctx)
				switch {
				case err == nil:
					current := visitOf(r).view.encode(v) // so that no event betrays the change of a value
					if !bytes.Equal(current, last) && !yield(current, nil) {
						return
					}
					last = current
				case last != nil && errors.Is(err, distgear.ErrNoNode): // the hub is unreachable: the last result stands
				default:
					yield(nil, err)
					return
				}

				select {
				case <-tick.C:
				case <-ctx.Done():
					return
				case <-h.backend.done():
					yield(nil, distgear.ErrLeft)
					return
				}
			}
		}
	}

	pump(&s, watch, func(v json.RawMessage) { s.sendEvent(name, "", v) })
}
