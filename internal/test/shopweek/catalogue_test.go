package shopweek

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

// The book takes a few rows of a catalogue, and a few more after each stop of the workers. So the step that loads them
// is at work in several deploys, however fast the machine is.
const (
	rowsPerStop   = 4
	catalogueRows = rowsPerStop * (deploysOutlasted + 1)

	hangingRow = 1 // its first request makes the attempt hang
	failingRow = 2 // its first two requests fail

	heartbeat = time.Second
)

// A catalogue is the input of the long step.
type catalogue struct {
	request
	Text string
}

// A position is what the long step reports.
type position struct {
	Row  int
	Name string
}

// catalogueText returns a value that is too large for a message.
func catalogueText() string { return strings.Repeat(secret+"\t", 1100<<10/len(secret)) }

// loadedText returns the result of the long step.
func loadedText(text string) string { return "loaded: " + text }

// newLoad returns the long step. A busy machine may miss its Heartbeat, which only costs it another attempt.
func (s *shop) newLoad() *distgear.Action[catalogue, string] {
	return &distgear.Action[catalogue, string]{
		Name: string(loadRow), Idempotent: true, Heartbeat: heartbeat, Do: s.loadRows,
		Backoff: distgear.Backoff{First: 20 * time.Millisecond, Longest: 200 * time.Millisecond, Total: 24 * time.Hour},
	}
}

func (s *shop) loadRows(ctx context.Context, in catalogue) (string, error) {
	in.Attempt.Began = time.Now()
	at := position{Name: secret}
	if _, err := distgear.LastProgress(ctx, &at); err != nil {
		return "", err
	}
	in.Attempt.From = at.Row

	for at.Row < catalogueRows {
		in.Number = at.Row
		switch _, err := s.call(ctx, loadRow, in.request); {
		case err == nil:
			at.Row++
		case errors.Is(err, errPostponed):
			pause(ctx, heartbeat/5)
		case strings.Contains(err.Error(), plannedFailure):
			<-ctx.Done()
			return "", context.Cause(ctx)
		default:
			return "", err
		}

		if err := distgear.Progress(ctx, at); err != nil {
			return "", err
		}
	}
	return loadedText(in.Text), nil
}

// handleImport loads a catalogue, and returns the checksum of the result.
func (s *shop) handleImport(ctx context.Context, r *distgear.Run, o order) (uint32, error) {
	p := distgear.Plan{Name: "import"}
	loaded := s.load.Step(&p, distgear.Any(), catalogue{request{Order: o, Run: r.ID()}, catalogueText()})
	if err := r.Do(ctx, &p); err != nil {
		return 0, err
	}
	text, err := loaded.Result()
	return crc32.ChecksumIEEE([]byte(text)), err
}

// answerRow decides the ending of the request for a row.
func (b *book) answerRow(e entry, earlier page) ending {
	tries := len(slices.DeleteFunc(earlier, func(other entry) bool { return other.Number != e.Number }))
	switch {
	case e.Number >= rowsPerStop*(b.workerStopCount()-e.Order.EarlierStops+1):
		return postponed
	case e.Number == hangingRow && tries == 0:
		return denied
	case e.Number == failingRow && tries < 2:
		return unavailable
	}
	return done
}

// beginImport returns when the first row of a new catalogue is loaded.
func (w *week) beginImport() {
	o := order{ID: fmt.Sprint("catalogue-", len(w.imports)), Address: secret, EarlierStops: w.book.workerStopCount()}
	w.imports = append(w.imports, o.ID)
	deliver(w, "imports", o.ID, func(ctx context.Context) (*distgear.Future[uint32], error) {
		return w.shop.catalogue.Raise(ctx, w.front, o, distgear.ID(o.ID))
	})
	w.await(o.ID+" has its first row", func() bool { return len(w.book.page(o.ID).with(loadRow, done)) > 0 })
}

// judgeImports checks that each catalogue has all its rows, and that no attempt began before an earlier report.
// An attempt asks for a row only after it has reported that row as its position.
func (w *week) judgeImports(v *verdict) {
	want := fmt.Sprint(crc32.ChecksumIEEE([]byte(loadedText(catalogueText()))))
	for _, id := range w.imports {
		var faults []string
		if rec, err := w.findRun(record.RunID(id)); err != nil || rec.State != record.OK || wasParked(rec) || string(rec.Result) != want {
			faults = append(faults, fmt.Sprintf("it is %s with the result %s, want ok with %s: %s, %v", rec.State, rec.Result, want, rec.Error, err))
		}

		entries := w.book.page(id)
		attempts, rows := map[int64]bool{}, map[int]bool{}
		for _, e := range entries {
			if e.ending == done {
				rows[e.Number] = true
			}
			if attempts[e.Attempt.Began.UnixNano()] {
				continue
			}
			attempts[e.Attempt.Began.UnixNano()] = true

			if i := slices.IndexFunc(entries, func(old entry) bool { return old.at.Before(e.Attempt.Began) && old.Number > e.Attempt.From }); i >= 0 {
				faults = append(faults, fmt.Sprintf("at %s an attempt on %s began with row %d, after %s had reported row %d",
					e.Attempt.Began.Format(clock), e.Node, e.Attempt.From, entries[i].Node, entries[i].Number))
			}
		}
		if len(rows) != catalogueRows {
			faults = append(faults, fmt.Sprintf("%d of its %d rows were loaded", len(rows), catalogueRows))
		}

		w.t.Logf("%s: %d attempts", id, len(attempts))
		w.report(v, id, faults)
	}
}
