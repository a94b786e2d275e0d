//go:build !second

package main

// A release has the fields that differ between the builds.
type release struct{ flags int }
