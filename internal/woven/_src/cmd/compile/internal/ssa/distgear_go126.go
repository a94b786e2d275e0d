//go:build !go1.27

package ssa

func dgWithout(registers, others regMask) regMask { return registers &^ others }
