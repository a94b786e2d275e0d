package talk_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func TestMain(m *testing.M) { geartest.Main(m, geartest.Roles{"hubs": geartest.HubsRole}) }

func TestEachSignalCountsOnceWhileTheWriterIsKilled(t *testing.T) {
	hubs, e := testcluster.Hubs(t, geartest.Hubs{Role: "hubs"}), counter()
	testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: []distgear.Handler{e}})
	n := testcluster.Join(t, distgear.Config{Hub: hubs.URLs()})
	f := raise(t, n, e, 0, add(0, ""))

	const signals = 60
	writer := hubs.Writer()
	halfway, done := make(chan struct{}), make(chan error, 1) // done keeps the result until the kill is over
	reachHalfway := sync.OnceFunc(func() { close(halfway) })
	go func() {
		defer reachHalfway()
		var err error
		for i := 1; i <= signals && err == nil; i++ {
			if i == signals/2 {
				reachHalfway()
			}

			var sum int
			err = errors.Join(n.AskRun(t.Context(), "r", add(1, ""), &sum), n.TellRun(t.Context(), "r", distgear.Signal{Name: "next", ID: fmt.Sprint(i)}))
			if err == nil && sum != i {
				err = fmt.Errorf("reply %d is %d", i, sum)
			}
		}
		done <- err
	}()

	<-halfway
	hubs.Kill(writer)
	must.OK(t, <-done)

	must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "end"}))
	must.Equal(t, "sum", must.Result(t, f), signals)
	must.Equal(t, "rounds", find(t, n).Round, signals)
}
