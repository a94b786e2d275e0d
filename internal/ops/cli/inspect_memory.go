package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/shared"
)

// memoryRows returns the tables that follow the list of objects, each behind an empty row: the
// running programs, and the maps that have been on disk.
func memoryRows(objects []shared.ObjectInfo) (rows [][]string) {
	programs := [][]string{{"PROGRAM", "SHARED", "SHARED SIZE", "RESIDENT", "EVICTED", "ON DISK", "FAULTS/S", "LAST COLLECTION"}}
	maps := [][]string{{"MAP", "IN MEMORY", "ON DISK", "FAULTS", "FAULTS/S"}}
	for _, o := range objects {
		switch {
		case o.Kind == "program" && o.Program != nil:
			programs = append(programs, programRow(o))
		case o.Kind == "map" && (o.OnDisk > 0 || o.DiskReads > 0):
			maps = append(maps, []string{o.Name, bytesize.Format(o.InMemory), bytesize.Format(o.OnDisk), fmt.Sprint(o.DiskReads), fmt.Sprintf("%.0f", o.DiskReadsPerSecond)})
		}
	}

	for _, table := range [][][]string{programs, maps} {
		if len(table) > 1 {
			rows = append(append(rows, nil), table...)
		}
	}
	return rows
}

func programRow(o shared.ObjectInfo) []string {
	u, collection := o.Program, "-"
	if u.Collections > 0 {
		collection = fmt.Sprintf("freed %d in %v", u.LastFreed, u.LastCollection.Round(10*time.Microsecond))
	}

	_, name, _ := strings.Cut(o.Name, "/")
	return []string{
		name, fmt.Sprint(u.Objects), bytesize.Format(int64(u.Bytes)), fmt.Sprint(u.Resident), fmt.Sprint(u.Evicted),
		bytesize.Format(o.OnDisk), fmt.Sprintf("%.0f", u.FaultsPerSecond), collection,
	}
}
