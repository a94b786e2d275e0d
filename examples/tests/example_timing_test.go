package tests_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/schedule"
)

var reindex = &distgear.Event[string, string]{Name: "reindex", Durable: true, On: func(_ context.Context, _ *distgear.Run, text string) (string, error) {
	return "indexed " + text, nil
}}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func Example_timing() {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory})
	must(err)
	defer n.Leave(ctx)
	must(n.Handle(reindex))

	run, err := reindex.Raise(ctx, n, "draft", distgear.Delay(10*time.Millisecond))
	must(err)
	fmt.Println(run.Wait(ctx))

	err = schedule.EveryWith(ctx, n, "nightly", "TZ=Europe/Vienna 0 3 * * *", reindex, "all", schedule.Config{})
	must(err)

	err = schedule.EveryWith(ctx, n, "recent", "@every 5m", reindex, "recent", schedule.Config{
		Overlap: schedule.Skip,
		Options: []distgear.RaiseOption{distgear.Label("team", "search")},
	})
	must(err)

	edits := distgear.Debounce{Key: "page-7", Quiet: 50 * time.Millisecond, Longest: time.Minute}
	for _, text := range []string{"h", "he", "hello"} {
		run, err = reindex.Raise(ctx, n, text, edits)
		must(err)
	}
	fmt.Println(run.Wait(ctx)) // indexed hello
	// Output:
	// indexed draft <nil>
	// indexed hello <nil>
}
