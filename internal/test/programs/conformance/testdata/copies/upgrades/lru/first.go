//go:build !second

// Package lru is a module that gains a field.
package lru

type Cache struct{ Size int }
