package nodeapi

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/codec"
)

// The reader of a result has sent nothing, so only its type can be at fault.
func TestCheckResult_BlamesTheReadersType(t *testing.T) {
	data := append([]byte{codec.TagJSON}, `{"Amount":1250}`...)
	_, change := codec.Of[struct{ Amount string }]{}.Read(data)

	for _, isStored := range []bool{true, false} {
		err := new(Node).CheckResult(isStored, data, change)
		if err == nil || !strings.Contains(err.Error(), "Amount") || strings.Contains(err.Error(), "send JSON") {
			t.Errorf("stored %t: %v", isStored, err)
		}
	}
}
