package hub_test

import (
	"context"
	"testing"

	"github.com/distgear/distgear/hub"
)

// A flush of NATS is refused if its context has no deadline: no hub started on a NATS of
// others without JetStream.
func TestForeignNATS_AContextWithoutDeadline(t *testing.T) {
	t.Parallel()
	s := startNATS(t)
	h, err := hub.Start(context.WithoutCancel(t.Context()), hub.Config{URLs: s.URL(), Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	h.Close()
}
