package races

import (
	"context"
	"time"
)

var _ = durable(branchesWithSlips, branchesInSlots, branchesOfALoop, timeLimit, testsTheIndex)

func branchesWithSlips(c ctx, r run, _ []int) (price int, _ error) {
	for {
		_, err := r.First(c, // want suspended: never ends
			func(c context.Context) (err error) {
				price, err = step.Run(c, r, anyone, time.Now().Day()) // want race: several goroutines set price; clock: time.Now
				return err
			},
			func(c context.Context) (err error) {
				price, err = step.Run(c, r, anyone, 2) // want race: several goroutines set price
				return err
			})
		if err == nil {
			return price, nil
		}
	}
}

func branchesOfALoop(c ctx, r run, in []int) (price int, _ error) {
	var branches []func(context.Context) error
	for _, i := range in {
		branches = append(branches, func(c context.Context) (err error) {
			price, err = step.Run(c, r, anyone, i) // want race: several goroutines set price
			return err
		})
	}
	_, err := r.First(c, branches...)
	return price, err
}

// The handlers below are right.

func branchesInSlots(c ctx, r run, in []int) (int, error) {
	offers := make([]int, len(in))
	var branches []func(context.Context) error
	for i := range in {
		branches = append(branches, func(c context.Context) (err error) {
			offers[i], err = step.Run(c, r, anyone, i)
			return err
		})
	}
	winner, err := r.First(c, branches...)
	if err != nil {
		return 0, err
	}
	return offers[winner], nil
}

func timeLimit(c ctx, r run, _ []int) (paid int, _ error) {
	for {
		winner, err := r.First(c,
			func(c context.Context) error { _, err := r.Receive(c, "paid"); return err },
			func(c context.Context) error { return r.SleepUntil(c, r.Now().Add(time.Hour)) })
		if err != nil || winner == 0 {
			return paid, err
		}
	}
}

func testsTheIndex(c ctx, r run, _ []int) (int, error) {
	for {
		if winner, err := r.First(c, func(c context.Context) error { _, err := r.Receive(c, "tick"); return err }); winner < 0 {
			return 0, err
		}
	}
}
