package hub_test

import (
	"testing"

	"github.com/distgear/distgear/hub"
)

func TestDeprecated_ServerAndAuditUploads(t *testing.T) {
	h, err := hub.Start(t.Context(), hub.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()

	if h.Server() == nil {
		t.Error("a hub with its own NATS has no Server")
	}
	h.AuditUploads(nil)
}
