package space_test

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func nodeAlone() (ctx context.Context, n *distgear.Node, leave func()) {
	ctx = context.Background()
	n, err := distgear.Join(ctx, distgear.Config{})
	check(err)
	return ctx, n, func() { check(n.Leave(ctx)) }
}

type Job struct {
	Kind  string
	Frame int
}

func Example() {
	ctx, n, leave := nodeAlone()
	defer leave()

	jobs := space.New[Job](n, "jobs")
	_, err := jobs.WriteAll(ctx, []Job{{"render", 7}, {"mix", 1}, {"render", 0}})
	check(err)

	job, err := jobs.Take(ctx, space.Eq("Kind", "render"), space.Less("Frame", 100))
	check(err)
	fmt.Println(job) // {render 0}
	// Output: {render 0}
}

func ExampleSpace_Claim() {
	ctx, n, leave := nodeAlone()
	defer leave()
	jobs, results := space.New[Job](n, "jobs"), space.New[space.Tuple](n, "results")
	check(shared.Commit(ctx, n, jobs.ThenWrite(Job{"render", 7})))
	render := func(job Job) space.Tuple { return space.Tuple{"frame", job.Frame} }

	claim, err := jobs.Claim(ctx, time.Minute)
	check(err)
	result := render(claim.Value)
	err = shared.Commit(ctx, n, claim.ThenConfirm(), results.ThenWrite(result))
	check(err)

	fmt.Println(results.Take(ctx, space.Match("frame", space.AnyNumber)))
	// Output: [frame 7] <nil>
}

func ExampleEval() {
	ctx, n, leave := nodeAlone()
	defer leave()
	results, ex := space.New[space.Tuple](n, "results"), executor.New(n, "squares")

	square := space.Eval(results, &distgear.Action[int, space.Tuple]{Name: "square", Idempotent: true,
		Do: func(_ context.Context, x int) (space.Tuple, error) { return space.Tuple{x, x * x}, nil }})
	_, err := executor.Submit(ctx, ex, square, 12)
	check(err)

	fmt.Println(results.Take(ctx, space.Match(12, space.Any)))
	// Output: [12 144] <nil>
}
