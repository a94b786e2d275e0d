package sshhosts

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/sshconn"
)

func TestNextPause_TriesInAnHour(t *testing.T) {
	for absence, want := range map[error]int{
		sshconn.ErrSilent: 1800,
		&sshconn.LinkError{Text: "Permission denied", IsDenied: true}: 14,
		errors.New("cannot write to the directory"):                   14,
		errMemberLost: 14,
	} {
		tries := 0
		for waited, pause := time.Duration(0), time.Duration(0); waited < time.Hour; tries++ {
			pause = nextPause(pause, absence)
			waited += pause
		}
		if tries != want {
			t.Errorf("%v: %d tries, want %d", absence, tries, want)
		}
	}
}
