package stateview

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// addDuties adds a table whose duties have the sites NUMBER/0, NUMBER/1 and so on.
func (s *shop) addDuties(number, count int, table protocol.DutyTable) {
	id := s.declare(protocol.Writer{byte(protocol.Map), 0})
	var mapType, fields protocol.Writer
	mapType.Uint(s.types.Type("map[string]duty").Number)
	for i := range count {
		var entries protocol.Writer
		site := text(fmt.Sprint(number, "/", i))
		entries.Entry(protocol.Entry{Key: site, Element: site})
		s.changed.Record(protocol.RecordEntries, id)
		s.changed.Bytes(mapType)
		s.changed.Bytes(entries)
	}

	fields.DutyTable(table)
	s.changed.Byte(protocol.RecordRoot)
	s.changed.Root(protocol.Root{Path: fmt.Sprint(protocol.DutyRoot, number), Object: id, IsVariable: table.Owner != 0, Fields: fields})
	s.send(s.commit())
}

func TestShow_InheritedWork(t *testing.T) {
	s := newShop(t)
	s.expect(status.InheritedWork, "[]")
	s.define(
		catalogue.Definition{Name: "duty", Kind: catalogue.Struct, Fields: []catalogue.Field{
			{Name: "Site", Type: "string"}, {Name: "Kind", Type: "int"}, {Name: "Due", Type: "int"}, {Name: "ParkedBy", Type: "string"},
		}},
		catalogue.Definition{Name: "map[string]duty", Kind: catalogue.Map, Key: "string", Elem: "duty"},
	)
	s.addDuties(10, 700, protocol.DutyTable{Owner: 3, Parked: 2, ParkedSite: "main.f.timer-g"})
	s.addDuties(2, 300, protocol.DutyTable{Owner: 2, Parked: 1, ParkedSite: "main.f.timer-g"})
	s.addDuties(3, 0, protocol.DutyTable{Owner: 2})
	s.addDuties(4, 5, protocol.DutyTable{}) // it is gone

	s.expect("", `{"main.carts":{}}`)
	if got, want := Parked(s.ListRoots()), (status.ParkedWork{Count: 3, Site: "main.f.timer-g"}); got == nil || *got != want {
		t.Errorf("parked: %+v, want %+v", got, want)
	}

	// The pages have each duty once.
	seen := map[string]int{}
	for q := (status.StateRequest{Path: status.InheritedWork, Limit: 100}); ; {
		var page []struct{ Site string }
		v := s.show(q, &page)
		for _, d := range page[:len(page)-len(v.Omitted)] {
			if seen[d.Site]++; seen[d.Site] > 1 {
				t.Fatalf("%s comes twice", d.Site)
			}
		}
		if len(v.Omitted) == 0 {
			break
		}
		q.After = v.Omitted[0].Next
	}
	if len(seen) != 1000 {
		t.Errorf("the pages have %d duties, want 1000", len(seen))
	}

	if _, err := Show(s.Inspect(), status.StateRequest{Path: status.InheritedWork, Limit: 1, After: "7"}); err == nil || err.Cause != status.BadRequest {
		t.Errorf("a foreign cursor gives %v", err)
	}
}
