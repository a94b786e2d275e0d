// Context: values, cancellation, a deadline, and workers that stop.
package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

type keyType struct{}

func worker(ctx context.Context, id int, jobs <-chan int, out chan<- int) {
	for {
		select {
		case <-ctx.Done():
			return
		case j, ok := <-jobs:
			if !ok {
				return
			}
			out <- j * ctx.Value(keyType{}).(int)
		}
	}
}

func main() {
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), keyType{}, 3))
	jobs, out := make(chan int), make(chan int, 100)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Add(1)
		go func() {
			defer wg.Done()
			worker(ctx, i, jobs, out)
		}()
	}
	for i := range 50 {
		jobs <- i
	}
	cancel()
	wg.Wait()
	sum := 0
	for range 50 {
		sum += <-out
	}
	fmt.Println(sum, ctx.Err(), errors.Is(ctx.Err(), context.Canceled))

	ctx, cancel = context.WithTimeout(context.Background(), 20*time.Millisecond)
	defer cancel()
	res := make(chan error)
	go func() {
		select {
		case <-ctx.Done():
			res <- ctx.Err()
		case <-time.After(time.Hour):
			res <- nil
		}
	}()
	fmt.Println(<-res)
}
