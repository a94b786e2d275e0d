package geartest

import "testing"

// A node leaves in a cleanup, and may then wait for answers of the hub.
func TestHubs_ARestartedHubOutlivesLaterCleanups(t *testing.T) {
	var hubs *HubProcesses
	t.Cleanup(func() {
		if hubs != nil && hubs.isWriter(0) {
			t.Error("the hub has outlived the test")
		}
	})

	hubs = StartHubs(t, Hubs{Role: "hubs", Count: 1})
	t.Cleanup(func() {
		if !hubs.isWriter(0) {
			t.Error("the hub has ended before a cleanup that was registered after StartHubs")
		}
	})

	hubs.Kill(0)
	hubs.Start(0)
	hubs.Writer()
}
