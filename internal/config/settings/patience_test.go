package settings

import (
	"strings"
	"testing"
	"time"
)

func TestFill_Patience(t *testing.T) {
	built := new(time.Hour)
	for text, want := range map[string]time.Duration{
		"": time.Hour, "patience:": time.Hour, "patience: 0": 0, "patience: 0s": 0, "Patience: Off": 0, "patience: 90": 90 * time.Second, "patience: 5 minutes": 5 * time.Minute,
	} {
		var s Settings
		if err := s.Fill(write(t, text)); err != nil || s.EffectivePatience(built) != want {
			t.Errorf("%q: %v, %v", text, s.EffectivePatience(built), err)
		}
	}
	for _, text := range []string{"patience: -1s", "patience: long", "patience: 9999h"} {
		if err := new(Settings).Fill(write(t, text)); err == nil || !strings.Contains(err.Error(), "line 1: patience: ") {
			t.Errorf("%q: %v", text, err)
		}
	}

	var s Settings
	if s.EffectivePatience(nil) != DefaultPatience {
		t.Error("no default")
	}
	t.Setenv("DISTGEAR_PATIENCE", "0")
	if err := s.Fill(write(t, "patience: 1m")); err != nil || s.EffectivePatience(built) != 0 || s.Warnings != nil {
		t.Errorf("zero in the environment does not override the file: %+v, %v", s, err)
	}
}
