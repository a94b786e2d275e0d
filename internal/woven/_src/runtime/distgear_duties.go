package runtime

// This file has what the build's marks call for the statements in inherit:. Each records a duty: a closure that another
// copy runs if this one ends first. copies/duties.go has the rules, and package internal/program/duties makes the marks.
//
// In all of these, site is the stored name of the statement. In a process that is no copy, and before the join, they
// record nothing, and the program does what its source says.

import "unsafe"

// DGInherits is set by an init function that the build adds to a program with such statements.
var DGInherits bool

// A DGDutyKind says how a duty is carried out. The numbers are stored.
type DGDutyKind uint8

// The kinds of duties.
const (
	DGDeferred DGDutyKind = iota + 1 // a deferred call, or other code that follows a hang-up
	DGResumed                        // a statement that waits for a client, with the rest of its function
	DGTimed                          // the function of a timer
	DGSleeper                        // a goroutine that waits once, and then acts
	DGLooper                         // a goroutine that serves in a loop
)

// A DGDuty is a recorded closure. The zero value stands for one that was not recorded.
type DGDuty struct{ record unsafe.Pointer }

// DGNamed gives a function literal its stored name. The compiler looks for such calls.
func DGNamed[F any](name string, literal F) F { return literal }

// DGOwe records a duty of the kind DGDeferred or DGResumed for the calling goroutine, which must defer End.
func DGOwe(site string, kind DGDutyKind, f func()) DGDuty { return DGDuty{} }

// Begin precedes the code that carries the duty out.
func (d DGDuty) Begin() {}

// End forgets the duty. It may be called more than once.
func (d DGDuty) End() {}

// DGLatestDuty returns the newest duty of a site that the calling goroutine has recorded or inherited, and not ended.
func DGLatestDuty(site string) DGDuty { return DGDuty{} }

// DGOweGoroutine records a duty of the kind DGSleeper or DGLooper. A go statement must call the result at once.
func DGOweGoroutine(site string, kind DGDutyKind, f func()) func() { return f }

// A DGStretch is the part of a function in which it may register something that a later duty removes. What the goroutine
// changes there is stored together with that duty.
type DGStretch struct{ isOpen bool }

// Begin is for the first line of a function with marked statements, which must defer End.
func (s *DGStretch) Begin() {}

// BeginForCallee is Begin for a function whose duty is recorded by one that it calls, or starts as a goroutine.
func (s *DGStretch) BeginForCallee() {}

// End also follows the function's last marked statement, unless that is in a loop. It may be called more than once.
func (s *DGStretch) End() {}
