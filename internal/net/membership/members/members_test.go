package members

import "testing"

func TestMember_IsCommand(t *testing.T) {
	for name, want := range map[string]bool{
		CommandName([4]byte{}):                 true,
		CommandName([4]byte{1, 0xab, 0, 0xff}): true,
		"distgear-command-worker":              false,
		"distgear-command-executor":            false,
		"distgear-command-1":                   false,
		"01ab00ff":                             false,
	} {
		if got := (&Member{Name: name}).IsCommand(); got != want {
			t.Errorf("IsCommand of %s is %t, want %t", name, got, want)
		}
	}
}
