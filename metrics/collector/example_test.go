package collector_test

import (
	"context"
	"fmt"
	"log"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/metrics"
	"github.com/distgear/distgear/metrics/collector"
)

func ExampleNew() {
	ctx := context.Background()
	double := &distgear.Action[int, int]{
		Name: "double",
		Do:   func(_ context.Context, x int) (int, error) { return 2 * x, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{double}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	registry := prometheus.NewRegistry()
	registry.MustRegister(collector.New(n, metrics.Config{}))
	if _, err := double.Call(ctx, n, distgear.Any(), 21); err != nil {
		log.Fatal(err)
	}

	families, err := registry.Gather()
	if err != nil {
		log.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() == "distgear_commands_total" {
			var total float64
			for _, metric := range family.GetMetric() {
				total += metric.GetCounter().GetValue()
			}
			fmt.Println(family.GetName(), total)
		}
	}
	// Output: distgear_commands_total 1
}
