// Package handlers has the ways to declare a handler, and to reach a function from one.
package handlers

import (
	"context"
	"os"
	"sort"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/program/determinism/testdata/flows"
)

type (
	event   = distgear.Event[int, int]
	ctx     = context.Context
	run     = *distgear.Run
	handler = func(ctx, run, int) (int, error)
)

func named(ctx, run, int) (int, error)      { return time.Now().Day(), nil } // want clock: time.Now
func assigned(ctx, run, int) (int, error)   { return time.Now().Day(), nil } // want clock: time.Now
func madeLater(ctx, run, int) (int, error)  { return time.Now().Day(), nil } // want clock: time.Now
func passed(ctx, run, int) (int, error)     { return time.Now().Day(), nil } // want clock: time.Now
func passedFar(ctx, run, int) (int, error)  { return time.Now().Day(), nil } // want clock: time.Now
func wrapped(ctx, run, int) (int, error)    { return time.Now().Day(), nil } // want clock: time.Now
func enclosed(ctx, run, int) (int, error)   { return time.Now().Day(), nil } // want clock: time.Now
func listed(ctx, run, int) (int, error)     { return time.Now().Day(), nil } // want clock: time.Now
func switchedOn(ctx, run, int) (int, error) { return time.Now().Day(), nil } // want clock: time.Now
func notDurable(ctx, run, int) (int, error) { return time.Now().Day(), nil }

func generic[T any](_ ctx, _ run, in T) (T, error) { return in, os.Remove("x") } // want effect: os.Remove

func hinted(c ctx, r run) error {
	time.Sleep(time.Second) // want clock: time.Sleep
	_, err := r.Receive(c, "paid")
	return err
}

type shop struct{ now func() time.Time }

func (s *shop) method(ctx, run, int) (int, error) { return s.now().Day(), nil } // want clock: time.Now

type workflow interface {
	Execute(ctx, run, int) (int, error)
}

type first struct{}
type second struct{}

func (first) Execute(ctx, run, int) (int, error)  { return time.Now().Day(), nil } // want clock: time.Now
func (second) Execute(ctx, run, int) (int, error) { return time.Now().Day(), nil } // want clock: time.Now

func register[W workflow](w W) *event { return &event{Durable: true, On: w.Execute} }

func durable(on handler) *event              { return &event{Durable: true, On: on} }
func plain(on handler) *event                { return &event{On: on} }
func either(durable bool, on handler) *event { return &event{Durable: durable, On: on} }

func enclosing(on handler) *event {
	return durable(func(c ctx, r run, in int) (int, error) { return on(c, r, in) })
}

func logged(next handler) handler {
	return func(c ctx, r run, in int) (int, error) { return next(c, r, in) }
}

func declare() []*event {
	a := &event{Durable: true}
	a.On = assigned
	b := plain(madeLater)
	b.Durable = true
	var c event
	c.On = notDurable

	s := &shop{now: time.Now}
	events := []*event{
		a, b, &c,
		{Durable: true, On: named}, {Durable: true, On: s.method}, {Durable: true, On: generic[int]},
		{On: notDurable}, {Durable: false, On: notDurable}, plain(notDurable), plain(logged(notDurable)),
		durable(passed), durable(logged(wrapped)), enclosing(enclosed), register(first{}), register(second{}),
		either(true, switchedOn), either(false, notDurable),
		flows.Durable("far", passedFar),
		durable(flows.Order),           // want clock: in flows.Order (flows.go:25), time.Now
		durable(flows.NewHandler("x")), // want effect: os.Remove
		durable(reach), durable(accepted),
	}
	for name, on := range map[string]handler{"listed": listed} {
		events = append(events, &event{Name: name, Durable: true, On: on})
	}
	return events
}

func stamp() int { return time.Now().Day() }

func countdown(n int) int {
	if n == 0 {
		return stamp()
	}
	return countdown(n - 1)
}

func newAction(do func(ctx, int) (int, error)) *distgear.Action[int, int] {
	return &distgear.Action[int, int]{Do: do}
}

func act(ctx, int) (int, error) { return stamp(), nil }

type session struct{ r run }

func (s session) step() { time.Sleep(1) } // want clock: time.Sleep

var (
	once     sync.Once
	settings []byte
	loaded   = sync.OnceValue(stamp)
)

type clock struct{ now func() time.Time }

var wall = clock{now: time.Now}

func reach(c ctx, r run, in int) (int, error) {
	in += countdown(3)                                              // want clock: in countdown (handlers.go:95), time.Now
	_ = new(flows.Store[int]).Save()                                // want effect: in flows.Store.Save (flows.go:35), os.WriteFile
	flows.Twice(func() { in += stamp() })                           // want clock: in stamp
	sort.Slice([]int{}, func(int, int) bool { return stamp() > 0 }) // want clock: in stamp
	defer func() { _ = os.Remove("x") }()                           // want effect: os.Remove
	session{r}.step()
	for range map[int]int{} {
		in += flows.Roll(r) // want order: flows.Roll draws
	}
	for flows.Nap(c, r) != nil { // want suspended: never ends
	}

	// Actions are no handler code, wherever they are made.
	_ = &distgear.Action[int, int]{Do: func(ctx, int) (int, error) { return stamp(), nil }}
	_, _ = newAction(act), flows.Action(act)
	do := func(ctx, int) (int, error) { return stamp(), nil }
	_ = newAction(do)

	once.Do(func() { settings, _ = os.ReadFile("settings") })
	return in + loaded() + clock{now: r.Now}.now().Day(), nil
}

func accepted(ctx, run, int) (int, error) {
	_ = os.Remove("x") //distgear:accept effect removing twice does no harm
	_ = os.Remove("y") // want effect: os.Remove

	//distgear:accept effect removing twice does no harm,
	// as above
	_ = os.Remove(time.Now().String()) // want clock: time.Now
	_, _ = flows.Template()

	/* want accept: lacks a code or a reason */ //distgear:accept effect
	/* want accept: lacks a code or a reason */ //distgear:accept it is harmless
	return 0, nil
}
