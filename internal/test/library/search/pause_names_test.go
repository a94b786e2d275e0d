package search_test

import (
	"context"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// operatorOf starts a node with handlers, and returns it together with another node that has none.
func operatorOf(network *testcluster.Network, handlers ...distgear.Handler) (n, operator *distgear.Node) {
	n = network.New(testcluster.Handling(handlers...)).Here()
	return n, network.Join(distgear.Config{Name: "operator", Hub: n.HubURL()})
}

func TestAPauseOfAnActionRefusesTheNameOfAnEvent(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		_, operator := operatorOf(network, &event{Name: "plain", On: func(context.Context, *run, int) (int, error) { return 0, nil }})
		settle()

		r := record.PauseRequest{PauseTarget: target{Action: "plain"}, Reason: "why"}
		_, err := operator.Pause(t.Context(), r)
		wantInvalid(t, err, `"plain" is an event`, "force")
		r.Force = true
		_, err = operator.Pause(t.Context(), r)
		must.OK(t, err)
	})
}

func TestAPauseAsksForPausesOfTheFormerNames(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		order, mail := failsIfNegative("order"), (&world{}).action("mail", false)
		order.Formerly, mail.Formerly = []string{"purchase"}, []string{"post"}
		n, operator := operatorOf(network, order)
		work(t, n, executor.Config{}, mail)
		settle()

		for current, former := range map[target]target{{Event: "order"}: {Event: "purchase"}, {Action: "mail"}: {Action: "post"}} {
			_, err := operator.Pause(t.Context(), record.PauseRequest{PauseTarget: current, Reason: "why"})
			wantInvalid(t, err, "former name", former.Event+former.Action)
			pause(t, operator, former)
			pause(t, operator, current)
		}
	})
}
