package codec

import "encoding/json"

// Show is ToJSON for display. It returns nil for an empty or unreadable payload, and a placeholder
// for one of more than limit bytes.
func Show(payload []byte, limit int) json.RawMessage {
	if len(payload) == 0 {
		return nil
	}
	if len(payload) > limit {
		return json.RawMessage(`"(large)"`)
	}

	b, err := ToJSON(payload)
	if err != nil {
		return nil
	}
	return b
}
