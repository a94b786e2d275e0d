//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const faulty = corpus + "/faulty"

func TestFinding_RaceNamesBothLines(t *testing.T) {
	source, err := os.ReadFile(faulty + "/racy/main.go")
	must(t, err)
	var places []string
	for i, line := range strings.Split(string(source), "\n") {
		if strings.HasSuffix(line, "// racing write") {
			places = append(places, fmt.Sprintf(`main\.go:%d\b`, i+1))
		}
	}

	repeat(t, filepath.Join(build(t, woven, faulty, "racy"), "racy"), 1, func(r *run) {
		inMode(protocol.ModeRace)(r)
		r.Home = []string{"main.withdraw"}
		r.execute()
		r.wantExit(protocol.ExitFinding)
		r.wantStderr(places[0], places[1], `in process 1 \(.+\)\n`, `in process [2-4] \(.+\)\n`)
	})
}

func TestFinding_ConcurrentMapWritesEndTheProgram(t *testing.T) {
	binary := filepath.Join(build(t, woven, faulty, "mapwrites"), "mapwrites")
	for _, change := range []string{"assign", "clear"} {
		for _, survive := range []launch.Survival{launch.SurviveOff, launch.SurviveAuto} {
			r := newApartRun(t, binary, change)
			r.Survive = survive
			r.execute()
			r.wantExit(protocol.ExitFatal)
			r.wantStderr(`concurrent map writes: process \d.* and process \d.* have changed a map\[string\]int without synchronisation`)
		}
	}
}

// Otherwise nearly every run would end whose workers fill a table at its first use.
func TestFinding_TheFirstChangeOfAMapTravelsUnasked(t *testing.T) {
	r := newApartRun(t, filepath.Join(build(t, woven, faulty, "lazytable"), "lazytable"))
	r.execute()
	r.wantExit(0)
	r.wantStdout("true\n")
}

func TestFinding_VerifyNamesTypeAndField(t *testing.T) {
	repeat(t, filepath.Join(build(t, woven, faulty, "unseen"), "unseen"), 1, func(r *run) {
		inMode(protocol.ModeVerify)(r)
		r.execute()
		r.wantExit(protocol.ExitFinding)
		r.wantStderr(`main\.gauge\b`, `\breading\b`, `in process \d \(.+\)\n`)
	})
}

func TestFinding_VerifyNamesABrokenInvariant(t *testing.T) {
	repeat(t, filepath.Join(build(t, woven, faulty, "invariant"), "invariant"), 1, func(r *run) {
		inMode(protocol.ModeVerify)(r)
		r.execute()
		r.wantExit(protocol.ExitFinding)
		r.wantStderr(`internal error in process 1 \(.+\): the variable main\.hits\b.*: the fast path is open, and its token is not cached`)
	})
}

func TestFinding_WhatCannotTravelNamesTheLine(t *testing.T) {
	repeat(t, filepath.Join(build(t, woven, faulty, "madetype"), "madetype"), 1, func(r *run) {
		inMode(protocol.ModeExplain)(r)
		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStderr(`main\.go:14\) uses a type that package reflect has made`)
	})
}

func TestFinding_AHashOfASharedAddressNamesTheLine(t *testing.T) {
	repeat(t, filepath.Join(build(t, woven, faulty, "hashedlate"), "hashedlate"), 1, func(r *run) {
		inMode(protocol.ModeExplain)(r)
		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStderr(`main\.go:17\) hashes the address of an object`)
	})
}
