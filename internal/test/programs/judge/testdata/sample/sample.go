// Package sample has a test for each verdict of the judge.
package sample

import (
	"os"
	"runtime"
)

// A Stamp knows the process that made it.
type Stamp struct{ Maker int }

func NewStamp() *Stamp { return &Stamp{os.Getpid()} }

func (s *Stamp) User() int { return os.Getpid() }

func (s *Stamp) Self() *Stamp { return s }

func (s *Stamp) Sum(into *int, terms ...int) {
	for _, term := range terms {
		*into += term
	}
}

func (s *Stamp) Panic(value any) { panic(value) }

func (s *Stamp) Exit() { runtime.Goexit() }
