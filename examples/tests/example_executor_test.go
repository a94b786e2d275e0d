package tests_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/big"
	"os"
	"os/signal"
	"slices"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
)

var countPrimes = &distgear.Action[int64, string]{
	Name:       "count-primes",
	Idempotent: true, // if its worker dies, another one may start it again
	Do: func(_ context.Context, limit int64) (string, error) {
		primes := 0
		for n := range limit {
			if big.NewInt(n).ProbablyPrime(0) {
				primes++
			}
		}
		return fmt.Sprint(primes, " primes below ", limit), nil
	},
}

func printCounts(ctx context.Context, ex *executor.Executor) error {
	limits := slices.Values([]int64{100, 1000, 10_000})
	for line, err := range executor.Map(ctx, ex, countPrimes, limits, executor.Ordered(true)) {
		if err != nil {
			return err
		}
		fmt.Println(line)
	}
	return nil
}

func Example_executor() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	n, err := distgear.Join(ctx, distgear.Config{}) // alone, or where DISTGEAR_HUB says
	if err != nil {
		log.Fatal(err)
	}

	ex := executor.New(n, "primes")
	if slices.Contains(os.Args, "work") {
		err = ex.Work(ctx, 4, countPrimes) // four tasks at once, until Ctrl-C
	} else {
		err = printCounts(ctx, ex)
	}

	stop()
	if err := errors.Join(err, n.Leave(context.Background())); err != nil {
		log.Fatal(err)
	}
	// Output:
	// 25 primes below 100
	// 168 primes below 1000
	// 1229 primes below 10000
}
