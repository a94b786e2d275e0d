package assert

import "testing"

// A change in what the go command records would otherwise turn all checks off unnoticed.
func TestThisIsAnOwnTest(t *testing.T) {
	if InOwnTests() == nil {
		t.Error("the checks are off")
	}
}
