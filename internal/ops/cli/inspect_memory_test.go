package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/shared"
)

func TestObjects_SayWhereMemoryIs(t *testing.T) {
	var out strings.Builder
	err := (&command.Env{Out: &out}).PrintTable(memoryRows([]shared.ObjectInfo{
		{Name: "carts", Kind: "map", InMemory: 1 << 20, OnDisk: 3 << 29, DiskReads: 9, DiskReadsPerSecond: 1.8},
		{Name: "small", Kind: "map", InMemory: 100},
		{Name: "distgear.program/shop", Kind: "program", OnDisk: 12 << 30, Program: &shared.ProgramInfo{
			Objects: 1, Bytes: 2048, Resident: 3, Evicted: 4, FaultsPerSecond: 5.2, Collections: 1, LastFreed: 6, LastCollection: 7 * time.Millisecond,
		}},
	}))

	const want = `
PROGRAM  SHARED  SHARED SIZE  RESIDENT  EVICTED  ON DISK  FAULTS/S  LAST COLLECTION
shop     1       2KiB         3         4        12GiB    5         freed 6 in 7ms

MAP    IN MEMORY  ON DISK  FAULTS  FAULTS/S
carts  1MiB       1.5GiB   9       2
`
	if err != nil || out.String() != want {
		t.Errorf("got %v:%s", err, &out)
	}
}
