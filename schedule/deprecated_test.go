package schedule_test

import (
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/schedule"
)

func TestDeprecated_Every(t *testing.T) {
	ctx := t.Context()
	event := &distgear.Event[int, int]{Name: "tick", Durable: true}
	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Leave(ctx)

	if err := schedule.Every(ctx, n, "yearly", "@yearly", event, 0, schedule.LeaveOut); err != nil {
		t.Fatal(err)
	}
	if info, err := schedule.Find(ctx, n, "yearly"); err != nil || info.Missed != schedule.LeaveOut || info.Overlap != schedule.Allow {
		t.Errorf("the schedule is %+v, %v; want the policies LeaveOut and Allow", info, err)
	}
}
