// Package sloppy has durable handlers whose runs succeed in a test, and go wrong in a replay.
package sloppy

import (
	"context"
	"os"
	"time"

	"github.com/distgear/distgear"
)

// Order reads the clock, changes a file and races two channels.
var Order = &distgear.Event[string, string]{Name: "order", Durable: true, On: order}

func order(ctx context.Context, r *distgear.Run, file string) (string, error) {
	expired := time.Now().Year() > 2100
	_ = os.Remove(file)

	a, b := make(chan error, 1), make(chan error, 1)
	go func() { a <- r.Sleep(ctx, time.Millisecond) }()
	go func() { b <- r.Sleep(ctx, 2*time.Millisecond) }()
	select {
	case <-a:
	case <-b:
		expired = true
	}

	if expired {
		return "expired", nil
	}
	return "done", nil
}

// Shop has a handler that is a method.
type Shop struct{}

// Event returns the event of the shop.
func (s *Shop) Event() *distgear.Event[string, string] {
	return &distgear.Event[string, string]{Name: "shop", Durable: true, On: s.handle}
}

func (*Shop) handle(context.Context, *distgear.Run, string) (string, error) {
	return time.Now().String(), nil
}
