package wire

import "time"

const (
	// MaxPayload is the size limit of the encoded input or result of a command, in bytes.
	MaxPayload = 1_000_000

	// LostMargin is how long a caller waits for a report after the command's timeouts have
	// passed. After that, the outcome is unknown.
	LostMargin = 5 * time.Second
)
