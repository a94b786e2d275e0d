// A signal to the program reaches a goroutine that waits for it, and cancels a context.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"corpus/internal/steps"
)

func main() {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGUSR1)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGUSR2)
	defer stop()

	seen := make(chan any)
	go func() { seen <- <-c }()
	go func() { <-ctx.Done(); seen <- ctx.Err() }()
	for _, s := range []syscall.Signal{syscall.SIGUSR1, syscall.SIGUSR2} {
		syscall.Kill(os.Getpid(), s)
		fmt.Println(<-seen)
	}

	steps.InTurn(func() { signal.Ignore(syscall.SIGWINCH) })
	fmt.Println(signal.Ignored(syscall.SIGWINCH))
}
