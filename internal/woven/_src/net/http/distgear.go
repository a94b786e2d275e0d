package http

import "internal/distgear/member"

// dgBeginRequest precedes each request, whose system calls are made by the goroutines of the transport.
func dgBeginRequest() { member.BeginEffect("used a socket for an HTTP request") }

func dgEndRequest() { member.EndEffect() }
