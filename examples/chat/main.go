// Chat is a room: what one process reads from its standard input, all print.
//
//	DISTGEAR_SERVE=127.0.0.1:4222 DISTGEAR_NAME=ann chat
//	DISTGEAR_HUB=nats://127.0.0.1:4222 DISTGEAR_NAME=bob chat   over machines: with DISTGEAR_TOKEN for both
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
)

// line is what somebody said.
type line struct{ From, Text string }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) (err error) {
	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Leave(context.WithoutCancel(ctx))) }()

	room := shared.NewTopic[line](n, "room")
	messages, err := room.Subscribe(ctx, 0)
	if err != nil {
		return err
	}
	defer messages.Close()
	fmt.Println("joined as", n.Name())

	published := make(chan error, 1) // one answer
	go func() { published <- publishInput(ctx, room, string(n.Name())) }()
	reading, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(<-published) }()

	for m, err := range messages.All(reading) {
		switch {
		case ctx.Err() != nil || errors.Is(context.Cause(reading), errBye):
			return nil // interrupted, or standard input has ended
		case err != nil:
			return err
		}
		fmt.Printf("%s: %s\n", m.Value.From, m.Value.Text)
	}
	return nil
}

var errBye = errors.New("bye")

// publishInput publishes the lines of standard input until it ends.
func publishInput(ctx context.Context, room *shared.Topic[line], me string) error {
	in := bufio.NewScanner(os.Stdin)
	for in.Scan() {
		if _, err := room.Publish(ctx, line{From: me, Text: in.Text()}); err != nil {
			return err
		}
	}
	if err := in.Err(); err != nil {
		return err
	}
	return errBye
}
