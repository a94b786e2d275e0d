//go:build !linux

package guard

import "syscall"

// Copies need Linux.

func ownSession() *syscall.SysProcAttr { return nil }

func isDead(int) bool { return false }
