package shopweek

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

const (
	// leaveDeadline is the deadline of Leave in a deploy. A step that is not idempotent takes a
	// fiftieth of it, and so ends in time also on a busy machine.
	leaveDeadline = 2 * time.Second

	// cartTime is how long an order with a cart takes notes. It is long enough to suspend the run.
	cartTime = 1500 * time.Millisecond

	// plannedFailure is in the text of each error that the scenario has asked for.
	plannedFailure = "as the order says"

	// secret is in the values of all kinds of work. No hub may have it on its disk.
	secret = "7 Canary Wharf"
)

var errPostponed = errors.New("the book has postponed the request")

// An order is the input of a webhook. It says what will go wrong, so the judge knows how it must end.
type order struct {
	ID       string
	Customer string // the run's key, and a label
	Address  string

	Cart     bool // takes notes, which are signals, for cartTime
	Review   bool // waits for an approval before the payment
	Rejected bool // that approval is denied
	Direct   bool // charges in a step of its own, not in a child
	Customs  bool // the shipping child waits for an approval
	Returned bool // that approval is denied

	FailsAt  effect // the effect that fails for good; empty means none
	Hiccups  int    // how often the charge fails before it succeeds
	Slow     bool   // the first attempt to pack takes longer than leaveDeadline
	Outlasts int    // packing goes on until this many of its attempts were interrupted
	HeldAt   effect // the book holds the request for this effect until the scenario lets it go on
	BrokenAt effect // the effect that fails for good until the carrier is mended; an operator then retries the run

	EarlierStops int // of a catalogue: how often workers had stopped before it began
}

// A receipt is the result of an order.
type receipt struct {
	Rejected bool
	Number   int // of the confirmation in the book; a repeated run would have another
}

// A shop has the actions and events of all programs. Its runs nest like this:
//
//	order: reserve → payment → shipping → confirm
//	                 │         └ (declare, approval) → pack → parcel
//	                 └ charge → post                          └ label
type shop struct {
	bookURL string
	node    cluster.NodeName

	actions                   map[effect]*distgear.Action[request, int]
	order                     *distgear.Event[order, receipt]
	payment, shipping, parcel *distgear.Event[order, int]
	stocktake                 *distgear.Event[string, int]  // raised by a schedule
	visit                     *distgear.Event[string, int]  // has no effect, and only takes room
	patrol                    *distgear.Event[order, int]   // raised by schedules whose runs must not overlap
	reprice                   *distgear.Event[request, int] // debounced
	basket                    *distgear.Event[request, int] // raised by signals
	catalogue                 *distgear.Event[order, uint32]
	load                      *distgear.Action[catalogue, string]
}

func newShop(bookURL string, node cluster.NodeName) *shop {
	s := &shop{bookURL: bookURL, node: node, actions: map[effect]*distgear.Action[request, int]{}}

	// Only the charge has Retries, so a deploy that costs any other step an attempt fails its run.
	for _, what := range []effect{reserve, takeNotes, charge, post, pack, declare, label, confirm, count, invoice, export, mail, unlock, lock, publish, ringUp} {
		a := &distgear.Action[request, int]{Name: string(what), Idempotent: what.idempotent(), Timeout: time.Hour}
		call := s.call
		if what == charge {
			call, a.Limits = s.callBank, bankLimits()
		}

		a.Do = func(ctx context.Context, in request) (int, error) { return call(ctx, what, in) }
		if inverse := what.inverse(); inverse != "" {
			a.Undo = func(ctx context.Context, did distgear.Did[request, int]) error {
				_, err := call(ctx, inverse, did.In)
				return err
			}
		}
		s.actions[what] = a
	}
	s.actions[charge].Retries = 1000
	s.actions[statement] = s.newStatement(nil)

	s.order = &distgear.Event[order, receipt]{Name: "order", Durable: true, KeepEffects: true, On: s.handleOrder}
	s.payment = &distgear.Event[order, int]{Name: "payment", Durable: true, On: s.handlePayment}
	s.shipping = &distgear.Event[order, int]{Name: "shipping", Durable: true, KeepEffects: true, On: s.handleShipping}
	s.parcel = &distgear.Event[order, int]{Name: "parcel", Durable: true, On: s.handleParcel}
	s.stocktake = &distgear.Event[string, int]{Name: "stocktake", Durable: true, On: s.handleStocktake}
	s.visit = &distgear.Event[string, int]{Name: "visit", Durable: true, On: func(_ context.Context, _ *distgear.Run, page string) (int, error) {
		return len(page), nil
	}}

	s.patrol = &distgear.Event[order, int]{Name: "patrol", Durable: true, On: s.handlePatrol}
	s.basket = &distgear.Event[request, int]{Name: "basket", Durable: true, On: s.handleBasket}
	s.catalogue, s.load = &distgear.Event[order, uint32]{Name: "catalogue", Durable: true, On: s.handleImport}, s.newLoad()

	// Without the limit, a debounced run could overtake the one before it.
	s.reprice = &distgear.Event[request, int]{Name: "reprice", Durable: true, Limits: distgear.Limits{KeyConcurrency: 1}, On: s.handleReprice}
	return s
}

func (s *shop) handleOrder(ctx context.Context, r *distgear.Run, o order) (receipt, error) {
	if o.Cart {
		if err := s.takeNotes(ctx, r, o); err != nil {
			return receipt{}, err
		}
	}
	if o.Review {
		decision, err := r.Approve(ctx, "review")
		if err != nil || !decision.Approved {
			return receipt{Rejected: true}, err
		}
	}

	p := distgear.Plan{Name: "fulfil", Rollback: true}
	reserved := s.step(&p, r, reserve, o)
	var paid distgear.Dep
	if o.Direct {
		paid = s.step(&p, r, charge, o, reserved)
	} else {
		paid = s.payment.Step(&p, distgear.Any(), o, reserved)
	}
	confirmed := s.step(&p, r, confirm, o, s.shipping.Step(&p, distgear.Any(), o, paid))

	number, err := resultOf(ctx, r, &p, confirmed)
	if err == nil && o.BrokenAt == mail {
		// The failure of this plan undoes nothing, so a retry must keep the payment.
		notify := distgear.Plan{Name: "notify"}
		_, err = resultOf(ctx, r, &notify, s.step(&notify, r, mail, o))
	}
	return receipt{Number: number}, err
}

// takeNotes receives signals until the cart closes, and records them in the book.
func (s *shop) takeNotes(ctx context.Context, r *distgear.Run, o order) error {
	open, cancel := context.WithDeadline(ctx, r.Now().Add(cartTime))
	defer cancel()

	in := request{Order: o, Run: r.ID()}
	for {
		var note string
		err := testkit.ReceiveSignal(open, r, "note", &note)
		if errors.Is(err, context.DeadlineExceeded) {
			break
		}
		if err != nil {
			return err
		}
		in.Notes = append(in.Notes, note)
	}

	p := distgear.Plan{Name: "cart"}
	s.actions[takeNotes].Step(&p, distgear.Any(), in)
	return r.Do(ctx, &p)
}

func (s *shop) handlePayment(ctx context.Context, r *distgear.Run, o order) (int, error) {
	p := distgear.Plan{Name: "pay", Rollback: true}
	return resultOf(ctx, r, &p, s.step(&p, r, post, o, s.step(&p, r, charge, o)))
}

func (s *shop) handleShipping(ctx context.Context, r *distgear.Run, o order) (int, error) {
	if o.Customs {
		p := distgear.Plan{Name: "customs"}
		if _, err := resultOf(ctx, r, &p, s.step(&p, r, declare, o)); err != nil {
			return 0, err
		}
		decision, err := r.Approve(ctx, "customs")
		if err != nil {
			return 0, err
		}
		if !decision.Approved {
			return 0, errors.New("customs return the goods, " + plannedFailure)
		}
	}

	p := distgear.Plan{Name: "ship", Rollback: true}
	return resultOf(ctx, r, &p, s.parcel.Step(&p, distgear.Any(), o, s.step(&p, r, pack, o)))
}

func (s *shop) handleParcel(ctx context.Context, r *distgear.Run, o order) (int, error) {
	p := distgear.Plan{Name: "send", Rollback: true}
	return resultOf(ctx, r, &p, s.step(&p, r, label, o))
}

func (s *shop) handleStocktake(ctx context.Context, r *distgear.Run, _ string) (int, error) {
	p := distgear.Plan{Name: "stock"}
	return resultOf(ctx, r, &p, s.step(&p, r, count, order{ID: string(r.ID())}))
}

// step adds an action for any node to p.
func (s *shop) step(p *distgear.Plan, r *distgear.Run, what effect, o order, after ...distgear.Dep) *distgear.Step[int] {
	return s.actions[what].Step(p, distgear.Any(), request{Order: o, Run: r.ID()}, after...)
}

// resultOf executes p, and returns the result of its last step.
func resultOf(ctx context.Context, r *distgear.Run, p *distgear.Plan, last *distgear.Step[int]) (int, error) {
	if err := r.Do(ctx, p); err != nil {
		return 0, err
	}
	return last.Result()
}

// call asks the book for an effect, and returns the number of its entry.
func (s *shop) call(ctx context.Context, what effect, in request) (int, error) {
	body, err := json.Marshal(entry{request: in, What: what, Key: distgear.StepIdempotencyKey(ctx), Node: s.node})
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.bookURL, bytes.NewReader(body))
	if err != nil {
		return 0, err
	}

	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, err
	}

	switch resp.StatusCode {
	case http.StatusOK:
		return strconv.Atoi(string(answer))
	case http.StatusServiceUnavailable:
		return 0, distgear.Clean(fmt.Errorf("%s: the service is down", what))
	case http.StatusTooEarly:
		return 0, errPostponed
	case http.StatusForbidden:
		return 0, distgear.Permanent(distgear.Clean(fmt.Errorf("%s fails, %s", what, plannedFailure)))
	}
	return 0, fmt.Errorf("%s: %s: %s", what, resp.Status, answer)
}

// post sends a value to a part of the book. It has no context, because a program must also report while it stops.
func (s *shop) post(path string, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(context.Background(), http.MethodPost, s.bookURL+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// A program is a binary of the shop that is deployed as a unit.
type program string

const (
	orders     program = "orders"     // owns orders and the runs of the schedule
	fulfilment program = "fulfilment" // owns the children of orders
	worker     program = "worker"     // runs steps and tasks
	monolith   program = "monolith"   // does all of that
)

// handlers returns what a program offers.
func (s *shop) handlers(p program) (all []distgear.Handler) {
	if p == orders || p == monolith {
		all = append(all, s.order, s.stocktake, s.visit, s.patrol, s.basket)
	}
	if p == fulfilment || p == monolith {
		all = append(all, s.payment, s.shipping, s.parcel, s.reprice, s.catalogue)
	}
	if p == worker || p == monolith {
		all = append(all, s.load)
		for what, a := range s.actions {
			if what != invoice && what != export && what != statement {
				all = append(all, a)
			}
		}
	}
	return all
}

// backOffice returns the executor of most tasks. In a deploy, Leave's deadline interrupts them.
func backOffice(n *distgear.Node) *executor.Executor {
	return executor.Config{Durable: true, Refuse: true, Retain: 24 * time.Hour}.New(n, "back-office")
}

// archive returns the executor of some exports. In a deploy, the end of its Grace interrupts them first.
func archive(n *distgear.Node) *executor.Executor {
	return executor.Config{Durable: true, Refuse: true, Retain: 24 * time.Hour, Grace: leaveDeadline * 3 / 4}.New(n, "archive")
}

// programRole runs a program until SIGTERM, and then leaves with a deadline.
func programRole(ctx context.Context, args []string) error {
	p, name, hubs, bookURL, logPath, keysPath := program(args[0]), cluster.NodeName(args[1]), args[2], args[3], args[4], args[5]
	logFile, err := os.OpenFile(logPath, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer logFile.Close()
	logger := slog.New(slog.NewTextHandler(logFile, nil)).With("process", name)

	s, started := newShop(bookURL, name), time.Now()
	n, err := distgear.Join(ctx, distgear.Config{Hub: hubs, Name: name, EncryptionKeys: keysPath, Logger: logger, Handlers: s.handlers(p)})
	if err != nil {
		return err
	}

	var working sync.WaitGroup
	defer working.Wait()
	if p == worker || p == monolith {
		for _, ex := range []*executor.Executor{backOffice(n), archive(n)} {
			working.Go(func() {
				if err := ex.Work(ctx, 8, s.actions[invoice], s.actions[export], s.newStatement(n)); err != nil {
					logger.Warn("Work has ended", "error", err)
				}
			})
		}
	}

	clerk{s, n, logger, started}.start(ctx, p, &working)

	geartest.Ready()
	<-ctx.Done()

	// Leave returns an error if it has interrupted a long step, which is part of the scenario.
	leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveDeadline)
	defer cancel()
	if err := n.Leave(leaving); err != nil {
		logger.Warn("Leave has ended", "error", err)
	}
	return nil
}

// A request is the input of each action.
type request struct {
	Order order
	Run   record.RunID // the run of the step, which may be a child; empty for a task
	Notes []string     `json:",omitempty"`
	Parts []int        `json:",omitempty"` // the results of a statement's children, or the articles of a basket

	Number  int     `json:",omitempty"` // the version of the price list, or the row of a catalogue
	Attempt attempt `json:",omitzero"`
}

// An attempt of the long step says when it began, and with which row.
type attempt struct {
	Began time.Time
	From  int
}
