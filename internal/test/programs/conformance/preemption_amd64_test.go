//go:build linux

package conformance

import (
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/toolchain"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A goroutine that is preempted between its barrier and its store could write to a card that was armed
// meanwhile. That write would be lost, but too rarely for a run to show it, so this test reads the code.
func TestBarriers_NoPreemptionBeforeTheStore(t *testing.T) {
	t.Parallel()
	tools, err := toolchain.Find(t.Context(), probes)
	must(t, err)
	must(t, tools.Prepare(t.Context(), t.Output()))
	compile := tools.Woven(t.Context(), "build", "-gcflags=-S", "./stores")
	compile.Dir = probes
	listing, err := compile.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, listing)
	}

	// R11 points into the collector's buffer, and R14 to the goroutine.
	isStore := regexp.MustCompile(`\t(MOV\w+\t.*, |INCQ\t)(\d*\((AX|BX|CX|DX|SI|DI|R8|R9|R10)\)|\S+\(SB\)\n)`).MatchString

	functions := regexp.MustCompile(`(?m)^corpus/probes/stores\.([A-Z]\w+) STEXT.*\n((?:\t.*\n)+)`).FindAllStringSubmatch(string(listing), -1)
	if len(functions) != 8 {
		t.Fatalf("the listing has %d functions, want 8:\n%s", len(functions), listing)
	}
	for _, function := range functions {
		name, code := function[1], function[2]
		var preemptible, announced, everPreemptible bool
		stores := 0
		for line := range strings.Lines(code) {
			switch {
			case strings.Contains(line, "\tPCDATA\t$0, "):
				preemptible = strings.HasSuffix(line, "$-1\n")
				announced = announced && !preemptible
				everPreemptible = everPreemptible || preemptible && stores > 0
			case strings.Contains(line, "runtime.dgCards(SB)"):
				announced = !preemptible
			case strings.Contains(line, "\tXCHGL\tAX, AX") && !preemptible:
				t.Errorf("%s has an endless loop that cannot be preempted:\n%s", name, code)
			case isStore(line):
				if stores++; !announced {
					t.Errorf("%s can be preempted between a barrier and this store:\n%s\n%s", name, line, code)
				}
			}
		}
		if stores == 0 || !everPreemptible {
			t.Errorf("%s has %d stores; preemptible behind one: %v\n%s", name, stores, everPreemptible, code)
		}
	}
}

// Outside package runtime, a goroutine may change threads between reading g.m and using it. That too is rare.
func TestThreads_AreHandledOnlyInTheRuntime(t *testing.T) {
	testkit.Long(t, "it compiles the runtime again")
	t.Parallel()
	tools, err := toolchain.Find(t.Context(), probes)
	must(t, err)
	must(t, tools.Prepare(t.Context(), t.Output()))
	compile := tools.Woven(t.Context(), "build", "-gcflags=-m", "internal/distgear/...")
	compile.Dir = probes
	decisions, err := compile.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, decisions)
	}

	// DGInMember is a fast path in front of dgCanBlock.
	for name, want := range map[string]bool{"acquirem": false, "releasem": false, "dgCanBlock": false, "DGInMember": true} {
		if got := strings.Contains(string(decisions), "inlining call to runtime."+name+"\n"); got != want {
			t.Errorf("%s is inlined into the upper half: %v, want %v", name, got, want)
		}
	}
}
