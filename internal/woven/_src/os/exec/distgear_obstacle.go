package exec

import "internal/distgear/member"

// dgBeforeStart lets a goroutine go home that must not become unrecoverable.
func dgBeforeStart() { member.BeforeObstacle("started a child process") }
