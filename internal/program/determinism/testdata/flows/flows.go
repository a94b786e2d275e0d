// Package flows is imported by package handlers, which learns about it from facts.
package flows

import (
	"context"
	"os"
	"time"

	"github.com/distgear/distgear"
)

type Handler[T any] func(context.Context, *distgear.Run, T) (T, error)

func Durable[T any](name string, on Handler[T]) *distgear.Event[T, T] {
	return &distgear.Event[T, T]{Name: name, Durable: true, On: on}
}

func Action(do func(context.Context, int) (int, error)) *distgear.Action[int, int] {
	return &distgear.Action[int, int]{Do: do}
}

func Twice(f func()) { f(); f() }

// Order has no finding here, where it may serve an event that is not durable.
func Order(context.Context, *distgear.Run, int) (int, error) { return time.Now().Day(), nil }

func NewHandler(path string) Handler[int] {
	return func(context.Context, *distgear.Run, int) (int, error) { return 0, os.Remove(path) }
}

type Store[T any] struct{}

func (*Store[T]) Save() error { return write() }

func write() error { return os.WriteFile("x", nil, 0o600) }

func Nap(ctx context.Context, r *distgear.Run) error { return r.Sleep(ctx, time.Hour) }

func Roll(r *distgear.Run) int { return r.Rand().IntN(6) }

//distgear:accept effect the file never changes
func Template() ([]byte, error) { return os.ReadFile("template") }
