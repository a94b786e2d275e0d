package codec

import (
	"encoding/json"
	"strconv"

	"github.com/distgear/distgear/internal/base/sealed"
)

// Large is the JSON that Show returns in place of a payload above its limit.
const Large = `"(large)"`

// Show is ToJSON for display. It returns nil for an empty or unreadable payload, and a placeholder
// for one that is sealed or has more than limit bytes.
func Show(payload []byte, limit int) json.RawMessage {
	if len(payload) == 0 {
		return nil
	}
	if id := sealed.KeyOf(payload); id != "" {
		return json.RawMessage(strconv.Quote(sealed.Placeholder(id)))
	}
	if len(payload) > limit {
		return json.RawMessage(Large)
	}

	b, err := ToJSON(payload)
	if err != nil {
		return nil
	}
	return b
}
