// Package fake stands for the woven packages runtime and time. It has one goroutine's duties at a time.
package fake

import (
	"strings"
	"sync/atomic"
)

var DGInherits bool

const (
	DGDeferred = iota
	DGResumed
	DGSleeper
	DGLooper
)

type record struct {
	site              string
	run               func()
	hasBegun, isEnded bool
}

type DGDuty struct{ *record }

var records []*record

// Stretches counts the open stretches, those for a callee as ten. A callee's goroutine may outlast its case.
var Stretches atomic.Int32

func DGOwe(site string, _ int, f func()) DGDuty {
	records = append(records, &record{site: site, run: f})
	return DGDuty{records[len(records)-1]}
}

func (d DGDuty) Begin() { d.hasBegun = true }

func (d DGDuty) End() {
	if d.record != nil {
		d.isEnded = true
	}
}

func DGLatestDuty(site string) DGDuty {
	for i := len(records) - 1; ; i-- {
		if records[i].site == site && !records[i].isEnded {
			return DGDuty{records[i]}
		}
	}
}

func DGOweGoroutine(site string, kind int, f func()) func() {
	return DGOweGoroutineAs(site, kind, f, f)
}

func DGOweGoroutineAs(site string, kind int, f, here func()) func() {
	DGOwe(site, kind, f)
	return here
}

type DGStretch struct{ weight int32 }

func (s *DGStretch) Begin()          { s.weight = 1; Stretches.Add(1) }
func (s *DGStretch) BeginForCallee() { s.weight = 10; Stretches.Add(10) }
func (s *DGStretch) End()            { Stretches.Add(-s.weight); s.weight = 0 }

type Timer struct{}

func AfterFunc(int, func()) *Timer { return nil }
func NewTicker(int) *Timer         { return nil }

func DGAfterFunc(site string, _ int, f func()) *Timer { DGOwe(site, 0, f); return nil }
func DGAfterFuncForGood(site string, _ int, f func()) { DGOwe(site+"!", 0, f) }
func DGNewTicker(site string, _ int) *Timer           { DGOwe(site, 0, func() {}); return nil }

// Pending lists the sites of the duties, with a star for each that has begun.
func Pending() string {
	var sites []string
	for _, r := range records {
		if site := r.site[strings.Index(r.site, "Case.")+5:]; !r.isEnded && r.hasBegun {
			sites = append(sites, site+"*")
		} else if !r.isEnded {
			sites = append(sites, site)
		}
	}
	return "[" + strings.Join(sites, " ") + "]"
}

// Inherit runs the duties, the newest first.
func Inherit() {
	for i := len(records) - 1; i >= 0; i-- {
		if r := records[i]; !r.isEnded {
			r.run()
			r.isEnded = true
		}
	}
}

func Reset() { records = nil; Stretches.Store(0) }
