package cli

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/record"
)

// Commands reach a nested run through a proxy that decodes the slashes of its ID, as nginx does.
func TestClient_BehindAProxy(t *testing.T) {
	inner := &distgear.Event[int, int]{Name: "inner", On: func(context.Context, *distgear.Run, int) (int, error) { return 1, nil }}
	outer := &distgear.Event[int, int]{Name: "outer", On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		var p distgear.Plan
		inner.Step(&p, distgear.Any(), 1)
		return 2, r.Do(ctx, &p)
	}}
	n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{inner, outer} }}).Here()
	f, err := outer.Raise(t.Context(), n, 0, distgear.ID("o1"))
	if err != nil {
		t.Fatal(err)
	}
	<-f.Done()

	behind := http.StripPrefix("/ops", gateway.New(n, gateway.Config{}))
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.RawPath = ""
		behind.ServeHTTP(w, r)
	}))
	defer proxy.Close()

	cl := &client{base: proxy.URL + "/ops", getTimeout: defaultGetTimeout, http: proxy.Client()}
	var nested, rec record.Run
	for nested, err = range n.SearchRuns(t.Context(), record.Query{Events: []string{"inner"}}) {
		if err != nil || !strings.HasPrefix(string(nested.ID), "o1/1/inner") {
			t.Fatalf("%+v, %v", nested, err)
		}
	}
	if err := cl.call(t.Context(), "GET", runPath(string(nested.ID)), nil, &rec); err != nil || rec.Event != "inner" {
		t.Fatalf("%+v, %v", rec, err)
	}
}
