//go:build linux && (amd64 || arm64)

package conformance

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A program that makes and drops shared objects has constant memory in every process and at the
// hub. With -v the test prints the curves.
func TestCollection_MemoryIsFlat(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	const processes, parcels = 3, 200
	waves := testkit.Sized(8, 32)

	// Less than it would take to keep one object, the payload, or one token of each parcel.
	slack := map[string]int{"objects": 3 * parcels, "KiB": 16 * parcels, "bytes": 10 * parcels}

	repeat(t, filepath.Join(build(t, woven, probes, "curve"), "curve"), 1, func(r *run) {
		stdin, input, err := os.Pipe()
		must(t, err)
		defer stdin.Close()
		defer input.Close()

		type curve struct{ place, unit string }
		curves := map[curve][]int{}
		record := func(place, unit string, n int) { curves[curve{place, unit}] = append(curves[curve{place, unit}], n) }

		r.spreadAll()
		r.Processes, r.Env, r.Stdin = processes, []string{"GOMAXPROCS=1", "GOGC=100"}, stdin
		r.Args = []string{strconv.Itoa(processes), strconv.Itoa(waves), strconv.Itoa(parcels)}
		r.Stdout = onWrite(func() {
			record("the hub", "bytes", r.host.StateSize())
			fmt.Fprintln(input)
		})
		r.execute()
		r.wantExit(0)

		for line := range strings.Lines(r.stdout.String()) {
			var sample map[string]map[string]int
			must(t, json.Unmarshal([]byte(line), &sample))
			for pid, figures := range sample {
				for unit, n := range figures {
					record("process "+pid, unit, n)
				}
			}
		}
		if len(curves) != 1+2*processes {
			r.fatalf("there are curves of %v", slices.Collect(maps.Keys(curves)))
		}

		for c, points := range curves {
			t.Logf("%s, %s: %v", c.place, c.unit, points)
			if early, late := slices.Max(points[:waves/4]), slices.Min(points[waves-waves/4:]); late > early+slack[c.unit] {
				r.fatalf("%s grows from %d to %d %s", c.place, early, late, c.unit)
			}
		}
	})
}
