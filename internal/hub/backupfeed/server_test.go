package backupfeed

import "testing"

func TestNeeds_OutlivesARestartOfTheClient(t *testing.T) {
	var s Server
	s.recordProgress(&request{From: 1, Progress: Progress{Destination: "d", Needs: 7, Stopped: true}})

	s.recordProgress(&request{From: 2, Progress: Progress{Destination: "d"}})
	if got := s.Needs(); got != 7 {
		t.Errorf("before the new client has read its store, Needs = %d, want 7", got)
	}

	s.recordProgress(&request{From: 2, Progress: Progress{Destination: "d", Needs: 9}})
	if got := s.Needs(); got != 9 {
		t.Errorf("Needs = %d, want 9", got)
	}
}
