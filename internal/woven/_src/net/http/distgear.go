package http

import "internal/distgear/member"

// dgEffect precedes each request: one over a connection that is open makes no system call in the
// goroutine that sends it.
func dgEffect() { member.Effect() }
