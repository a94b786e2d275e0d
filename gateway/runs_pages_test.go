package gateway

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
)

func TestListRuns_BadCursors(t *testing.T) {
	t.Parallel()
	order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(context.Context, *distgear.Run, int) (int, error) { return 0, nil }}
	n, _ := member(t, distgear.Config{Name: "alone"}, order)
	for i := range 2 {
		if _, err := order.Raise(t.Context(), n, i, distgear.ID(fmt.Sprint("o", i)), distgear.Delay(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	base, _ := running(t, nodeBackend{n}, Config{})

	next := getJSON[runList](t, base+"/v1/runs?event=order&event=other&since=1h&limit=1").Next
	last := getJSON[runList](t, base+"/v1/runs?event=other&event=order&since=1h&after="+next)
	if len(last.Runs) != 1 || last.Runs[0].ID != "o0" || last.More || last.Next != "" {
		t.Errorf("the last page is %+v", last)
	}

	for after, cause := range map[string]string{
		"o1":                       "is not a cursor",
		"7@n":                      "is not a cursor",
		strings.Repeat("x", 10000): "is not a cursor",
		next[:3]:                   "cut off or changed",
		next[:len(next)-2]:         "cut off or changed",
		next + "AA":                "cut off or changed",
		next + " <":                "cut off or changed",
		next:                       "other labels, events or states",
	} {
		a := ask(t, "GET", base+"/v1/runs?event=order&after="+url.QueryEscape(after), "")
		if a.status != 400 || !strings.Contains(a.body, "after=") || !strings.Contains(a.body, cause) || len(a.body) > 500 {
			t.Errorf("after=%.40s: %d %s, want %q", after, a.status, a.body, cause)
		}
	}
}
