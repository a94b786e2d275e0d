package signal

// The signals of a woven program arrive at home.

import (
	"internal/distgear/member"
	"os"
)

func Notify(c chan<- os.Signal, sig ...os.Signal) { member.AtHome(func() { NotifyNative(c, sig...) }) }
func Stop(c chan<- os.Signal)                     { member.AtHome(func() { StopNative(c) }) }
func Ignore(sig ...os.Signal)                     { member.AtHome(func() { IgnoreNative(sig...) }) }
func Reset(sig ...os.Signal)                      { member.AtHome(func() { ResetNative(sig...) }) }
