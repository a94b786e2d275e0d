// Tutorial is the program that docs/start/library.md builds, one command for each of its parts:
//
//	tutorial upload v2     call an action
//	tutorial release v2    run a plan; release broken is undone
//	tutorial visit         change what all processes share
//	tutorial check         spread tasks over workers
//	tutorial rollout v2    run an event that survives its process
//	tutorial serve         work for the others, until interrupted
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/distgear/distgear"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("say what to do: tutorial upload, release, visit, check, rollout or serve")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1], append(os.Args[2:], "v1")[0])
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, command, version string) (err error) {
	n, err := distgear.Join(ctx, distgear.Config{}) // alone, or where DISTGEAR_HUB says
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Leave(context.WithoutCancel(ctx))) }()

	if n.HubURL() == "" || command == "serve" { // in a cluster others do the work
		if err := n.Handle(upload, restart, release, rollout); err != nil {
			return err
		}
	}

	switch command {
	case "upload":
		file, err := upload.Call(ctx, n, distgear.Any(), version)
		fmt.Println("uploaded:", file)
		return err
	case "release":
		return raise(ctx, n, release, version)
	case "visit":
		return visit(ctx, n)
	case "check":
		return check(ctx, n)
	case "rollout":
		return raise(ctx, n, rollout, version)
	case "serve":
		fmt.Println("serves as", n.Name())
		return serve(ctx, n)
	}
	return fmt.Errorf("there is no command %q", command)
}

// raise runs an event on a node that handles it, and prints its result.
func raise(ctx context.Context, n *distgear.Node, e *distgear.Event[string, string], version string) error {
	f, err := e.Raise(ctx, n, version)
	if err != nil {
		return err
	}
	result, err := f.Wait(ctx)
	if err != nil {
		return err
	}
	fmt.Println("done:", result)
	return nil
}
