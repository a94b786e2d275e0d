package metrics_test

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/metrics"
)

func ExampleHandler() {
	ctx := context.Background()
	double := &distgear.Action[int, int]{Name: "double", Do: func(_ context.Context, x int) (int, error) { return 2 * x, nil }}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{double}})
	if err != nil {
		panic(err)
	}
	defer n.Leave(ctx)

	handler := metrics.Handler(n, metrics.Config{})
	fmt.Println(double.Call(ctx, n, distgear.Any(), 21))

	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequestWithContext(ctx, "GET", "/metrics", nil))
	for line := range strings.Lines(response.Body.String()) {
		if strings.Contains(line, `outcome="ok"`) {
			fmt.Print(line)
		}
	}
	// Output:
	// 42 <nil>
	// distgear_commands_total{kind="double",outcome="ok"} 1
}
