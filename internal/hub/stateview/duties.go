package stateview

// This file shows the duties of a state: the work that one copy inherits from another. Package copies has their fields.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// kindsOfDuties has the words of the key inherit, by the stored numbers of runtime.DGDutyKind.
var kindsOfDuties = map[uint64]string{1: "defer", 2: "from", 3: "timer", 4: "timer", 5: "go"}

// A dutyTable is the map of one root.
type dutyTable struct {
	protocol.DutyTable
	number uint64 // the end of its path
	object uint64
}

func dutyTables(roots []protocol.Root) (tables []dutyTable) {
	for _, root := range roots {
		if protocol.IsDutyRoot(root.Path) && root.IsVariable {
			number, _ := strconv.ParseUint(root.Path[len(protocol.DutyRoot):], 10, 64) // it only orders the pages
			tables = append(tables, dutyTable{(&protocol.Reader{Rest: root.Fields}).DutyTable(), number, root.Object})
		}
	}
	slices.SortFunc(tables, func(a, b dutyTable) int { return cmp.Compare(a.number, b.number) })
	return tables
}

// Parked returns the parked work of a state with these roots, or nil. It reads no duty.
func Parked(roots []protocol.Root) *status.ParkedWork {
	var parked status.ParkedWork
	for _, t := range dutyTables(roots) {
		if t.Parked > 0 {
			parked.Count, parked.Site = parked.Count+t.Parked, t.ParkedSite
		}
	}
	if parked.Count == 0 {
		return nil
	}
	return &parked
}

// entriesOf returns a map without entries if the table has never had any.
func (r *reader) entriesOf(t dutyTable) storedMap {
	o, _ := r.heap.Find(t.object)
	mapType := r.catalogue.ShapeOf(o).Type
	if o.Length == 0 || mapType == nil {
		return storedMap{reader: r}
	}
	return storedMap{r, o, mapType.KeyType(), mapType.ElemType()}
}

// encodeDuties returns one page of all tables. Its cursor is the number of a table, and a position in that.
func (e *encoder) encodeDuties(at *location) string {
	var first, position uint64
	if _, err := fmt.Sscanf(cmp.Or(e.after, "0:0"), "%d:%d", &first, &position); err != nil {
		giveUp(status.BadRequest, "%.50q is not the cursor of an earlier response", e.after)
	}
	e.after = ""

	var page []string
	var total uint64
	var next string
	for _, t := range dutyTables(e.heap.Roots()) {
		m := e.entriesOf(t)
		if total += m.Length; t.number < first || next != "" {
			continue
		}

		var from uint64
		if t.number == first {
			from = position
		}
		rest, hasRest := m.scan(from, func(d entry) bool {
			return e.addToPage(&page, at, func() string { return e.encodeDuty(t, m.element(d)) })
		})
		if hasRest {
			next = fmt.Sprintf("%d:%d", t.number, rest)
		}
	}

	if next != "" {
		page = append(page, e.object(e.omit(at, fmt.Sprintf("%d of %d entries", total-uint64(len(page)), total), next)))
	}
	return e.array(page)
}

func (e *encoder) encodeDuty(t dutyTable, d value) string {
	text := func(field string) string {
		s, _ := d.field(field).sequence()
		return strings.ToValidUTF8(string(s.bytes(0, min(s.length, longestName))), "?")
	}

	members := []string{
		e.named("site", e.marshal(text("Site"))),
		e.named("kind", e.marshal(cmp.Or(kindsOfDuties[d.field("Kind").unsigned()], "unknown"))),
		e.named("owner", e.marshal(t.Owner)),
	}

	// The clock of copies counts from 1970.
	if due := d.field("Due").number().Int(); due != 0 {
		members = append(members, e.named("due", e.marshal(time.Unix(0, due).UTC().Format(time.RFC3339Nano))))
	}
	if text("ParkedBy") != "" {
		members = append(members, e.named("parked", e.literal("true")))
	}
	return e.object(members...)
}
