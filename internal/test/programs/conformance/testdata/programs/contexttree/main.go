// Contexts are derived in one goroutine and cancelled in another, with causes and callbacks.
package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"corpus/internal/steps"
)

func main() {
	root, cancel := context.WithCancelCause(context.Background())
	var child, sibling context.Context

	var stopChild, stopSibling context.CancelFunc
	called := make(chan error)
	steps.InTurn(
		func() { child, stopChild = context.WithTimeout(root, time.Hour) },
		func() { sibling, stopSibling = context.WithTimeout(root, time.Hour) },
		func() { context.AfterFunc(child, func() { called <- context.Cause(child) }) },
		func() { stopSibling(); fmt.Println(sibling.Err(), child.Err()) },
		func() { cancel(io.ErrClosedPipe) },
	)

	<-child.Done()
	<-sibling.Done()
	fmt.Println(<-called, context.Cause(sibling), context.WithoutCancel(child).Err())
	stopChild()
}
