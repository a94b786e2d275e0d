package programs

import (
	"strings"
	"testing"
)

func TestRefuseRunOn(t *testing.T) {
	if err := refuseRunOn("linux"); err != nil {
		t.Error(err)
	}
	if err := refuseRunOn("darwin"); err == nil || !strings.Contains(err.Error(), "distgear run -at HOST") {
		t.Errorf("got %v, want advice", err)
	}
}
