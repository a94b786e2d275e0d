package testing

// Package testing starts each test, so none travels. -explain says so of those that look as if they would.

import "internal/distgear/member"

func dgNoteParallel() { member.NoteParallelTest() }
