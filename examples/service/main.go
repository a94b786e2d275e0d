// Service is an HTTP service whose orders survive crashes. An order reserves an item, waits for the
// payment, and ships:
//
//	DISTGEAR_DIR=data service 127.0.0.1:8080
//	curl -d item=desk 127.0.0.1:8080/orders/o-1
//	curl -X POST 127.0.0.1:8080/orders/o-1/paid
//	curl 127.0.0.1:8080/orders/o-1
//
// docs/library/service.md explains it, and moves it to three hubs.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/distgear/distgear"
)

var reserve = &distgear.Action[string, string]{
	Name: "reserve", Idempotent: true, Retries: 5,
	Do: func(ctx context.Context, item string) (string, error) {
		log.Println("reserve", distgear.StepIdempotencyKey(ctx))
		return item, nil
	},
	Undo: func(ctx context.Context, _ distgear.Did[string, string]) error {
		log.Println("release", distgear.StepIdempotencyKey(ctx))
		return nil
	},
}

var ship = &distgear.Action[string, string]{
	Name: "ship", Idempotent: true, Retries: 5,
	Do: func(_ context.Context, item string) (string, error) {
		return "shipped " + item, nil
	},
}

var order = &distgear.Event[string, string]{
	Name: "order", Durable: true, Rollback: true,
	On: func(ctx context.Context, r *distgear.Run, item string) (string, error) {
		if _, err := reserve.Run(ctx, r, distgear.Any(), item); err != nil {
			return "", err
		}
		_, paid, err := r.ReceiveWithin(ctx, time.Hour, "paid")
		if err != nil {
			return "", err
		}
		if !paid {
			return "", errors.New("not paid") // releases the item
		}
		return ship.Run(ctx, r, distgear.Any(), item)
	},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{reserve, ship, order}})
	if err != nil {
		log.Fatal(err)
	}

	http.HandleFunc("POST /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		_, err := order.Raise(r.Context(), n, r.FormValue("item"), distgear.ID(r.PathValue("id")))
		respond(w, "accepted", err)
	})
	http.HandleFunc("POST /orders/{id}/paid", func(w http.ResponseWriter, r *http.Request) {
		paid := distgear.Signal{Name: "paid", ID: "payment"}
		respond(w, "accepted", n.TellRun(r.Context(), distgear.RunID(r.PathValue("id")), paid))
	})
	http.HandleFunc("GET /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		run, err := n.FindRun(r.Context(), distgear.RunID(r.PathValue("id")))
		respond(w, fmt.Sprintf("%s %s", run.State, run.Result), err)
	})
	go func() { log.Fatal(http.ListenAndServe(os.Args[1], nil)) }()

	<-ctx.Done()
	grace, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := n.Leave(grace); err != nil {
		log.Print(err)
	}
}

func respond(w http.ResponseWriter, text string, err error) {
	switch {
	case err == nil:
		_, _ = fmt.Fprintln(w, text) // the client may have left
	case errors.Is(err, distgear.ErrNoRun):
		http.Error(w, err.Error(), http.StatusNotFound)
	case errors.Is(err, distgear.ErrConflict), errors.Is(err, distgear.ErrInvalid):
		http.Error(w, err.Error(), http.StatusBadRequest)
	default: // the client can repeat the request
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}
