//go:build second

package main

type release struct {
	note  string
	flags int
}
