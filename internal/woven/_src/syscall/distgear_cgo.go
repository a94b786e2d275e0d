package syscall

// This file makes a member's changes of the environment at home, where C has a copy of it.

import (
	"internal/distgear/member"
	"runtime"
)

func dgIsApartFromC() bool { return runtime.DGUsesC && runtime.DGInMember() }

func dgSetenvAtHome(key, value string) (err error) {
	member.AtHome(func() { err = Setenv(key, value) })
	return err
}

func dgUnsetenvAtHome(key string) (err error) {
	member.AtHome(func() { err = Unsetenv(key) })
	return err
}

func dgClearenvAtHome() { member.AtHome(Clearenv) }
