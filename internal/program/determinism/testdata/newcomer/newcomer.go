// Package newcomer has handlers as a user of another workflow engine might write them at first.
package newcomer

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"math/rand"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/distgear/distgear"
)

var charge, refund, email, status, quote, ship *distgear.Action[string, string]

func workflow[In, Out any](name string, fn func(context.Context, *distgear.Run, In) (Out, error)) *distgear.Event[In, Out] {
	e := new(distgear.Event[In, Out])
	e.Name, e.Durable, e.On = name, true, fn
	return e
}

func Register(n *distgear.Node, w *Workflows) error {
	return n.Handle(
		workflow("subscription", Subscription), workflow("poll", Poll), workflow("reminder", Reminder), workflow("quotes", Quotes),
		workflow("transfer", w.Transfer), workflow("signup", w.Signup), workflow("parent", Parent), workflow("approval", Approval),
		workflow("retry", Retry), workflow("report", Report), workflow("saga", Saga), workflow("batch", Batch),
	)
}

func Subscription(ctx context.Context, r *distgear.Run, customer string) (int, error) {
	cancelled := false
	go func() {
		_, _ = r.Receive(ctx, "cancel")
		cancelled = true // want race: sets cancelled
	}()

	months := 0
	for !cancelled {
		if err := r.Sleep(ctx, 30*24*time.Hour); err != nil {
			return months, err
		}
		if _, err := charge.Run(ctx, r, distgear.Any(), customer); err != nil {
			return months, err
		}
		months++
	}
	return months, nil
}

func Poll(ctx context.Context, r *distgear.Run, job string) (string, error) {
	for {
		state, err := status.Run(ctx, r, distgear.Any(), job) // want suspended: never ends
		if err != nil {
			slog.Warn("poll failed", "err", err)
		} else if state == "done" {
			return state, nil
		}
		_ = r.Sleep(ctx, time.Minute)
	}
}

func Reminder(ctx context.Context, r *distgear.Run, order string) (string, error) {
	done := make(chan error, 1)
	go func() {
		_, err := ship.Run(ctx, r, distgear.Any(), order)
		done <- err
	}()

	select { // want race: select
	case err := <-done:
		return "shipped", err
	case <-time.After(time.Hour): // want clock: time.After
		return email.Run(ctx, r, distgear.Any(), "late: "+order)
	}
}

func Quotes(ctx context.Context, r *distgear.Run, carriers []string) (string, error) {
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex
		quotes []string
	)
	for _, carrier := range carriers {
		wg.Add(1)
		go func(carrier string) {
			defer wg.Done()
			if q, err := quote.Run(ctx, r, distgear.Any(), carrier); err == nil {
				mu.Lock()
				quotes = append(quotes, q) // want race: order in which goroutines finish
				mu.Unlock()
			}
		}(carrier)
	}
	wg.Wait()
	return email.Run(ctx, r, distgear.Any(), strings.Join(quotes, ","))
}

type Users interface {
	Create(ctx context.Context, name string) error
}

type sqlUsers struct{ db *sql.DB }

func (u sqlUsers) Create(ctx context.Context, name string) error {
	_, err := u.db.ExecContext(ctx, "insert into users values ($1)", name)
	return err
}

type Workflows struct {
	users  Users
	client *http.Client
}

func (w *Workflows) Transfer(ctx context.Context, r *distgear.Run, account string) (string, error) {
	reference := uuid.New().String() // want random: uuid.New
	if _, err := charge.Run(ctx, r, distgear.Any(), account+reference); err != nil {
		return "", err
	}
	return reference, w.notify(ctx, reference) // want effect: in w.notify
}

func (w *Workflows) notify(ctx context.Context, text string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://chat.example", strings.NewReader(text))
	if err != nil {
		return err
	}
	resp, err := w.client.Do(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func (w *Workflows) Signup(ctx context.Context, r *distgear.Run, name string) (string, error) {
	if err := w.users.Create(ctx, name); err != nil { // want effect: uses a database
		return "", err
	}
	return email.Call(ctx, r.Node(), distgear.Any(), name) // want effect: Action.Call
}

var child = workflow("child", func(ctx context.Context, r *distgear.Run, in string) (string, error) {
	return ship.Do(ctx, in) // want effect: direct call of Action.Do
})

func Parent(ctx context.Context, r *distgear.Run, in string) (string, error) {
	future, err := child.Raise(ctx, r.Node(), in, distgear.ID(fmt.Sprint("child-", time.Now().Unix()))) // want effect: Event.Raise; clock: time.Now
	if err != nil {
		return "", err
	}
	return future.Wait(ctx)
}

func Approval(ctx context.Context, r *distgear.Run, in string) (string, error) {
	approved := false
	for !approved {
		m, _ := r.Receive(ctx, "decision") // want suspended: never ends
		approved = m != nil
	}
	return ship.Run(ctx, r, distgear.Any(), in)
}

func Retry(ctx context.Context, r *distgear.Run, in string) (string, error) {
	for attempt := 1; ; attempt++ {
		out, err := charge.Run(ctx, r, distgear.Any(), in) // want suspended: never ends
		if err == nil {
			return out, nil
		}
		r.Sleep(ctx, time.Duration(attempt)*time.Second+time.Duration(rand.Intn(1000))*time.Millisecond) // want random: rand.Intn
	}
}

var reports = map[string]string{}

func Report(ctx context.Context, r *distgear.Run, totals map[string]int) (string, error) {
	var lines []string
	for name, total := range totals {
		lines = append(lines, fmt.Sprint(name, total)) // want order: lines has the order of a map
	}
	body := strings.Join(lines, "\n")
	reports[string(r.ID())] = body // want effect: package variable reports
	return email.Run(ctx, r, distgear.Any(), body)
}

// Saga and Batch are right.
func Saga(ctx context.Context, r *distgear.Run, in string) (out string, err error) {
	started := time.Now()
	defer func() { slog.Info("saga ended", "took", time.Since(started)) }()

	if _, err = charge.Run(ctx, r, distgear.Any(), in); err != nil {
		return "", err
	}
	defer func() {
		if err != nil {
			_, undoErr := refund.Run(context.WithoutCancel(ctx), r, distgear.Any(), in)
			err = errors.Join(err, undoErr)
		}
	}()

	if _, err := email.Run(ctx, r, distgear.Any(), in); err != nil {
		slog.Warn("no mail", "err", err)
	}
	return ship.Run(ctx, r, distgear.Any(), in)
}

func Batch(ctx context.Context, r *distgear.Run, items []string) ([]string, error) {
	results := make([]string, len(items))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	for i, item := range items {
		g.Go(func() (err error) {
			results[i], err = ship.Run(ctx, r, distgear.Any(), item)
			return err
		})
	}
	return results, g.Wait()
}
