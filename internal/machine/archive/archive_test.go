package archive

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/test/testkit"
)

func newArchive() *Archive { return Open(table.NewPool(nil).NewMap(), &Codec{}) }

func neverNeeded(*Record) bool { return false }

// The archive is compared with a map, while it is opened again at random moments, as after a snapshot.
func TestArchive_Model(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	a, model := newArchive(), map[string]Record{}
	var ids []string

	for now := int64(1); now < 400; now++ {
		var added []Record
		for range rng.IntN(200) {
			id := "run-" + strconv.Itoa(len(ids))
			r := Record{ID: id, Data: fmt.Appendf(nil, "%s at %d", id, now), Until: now + 1<<rng.IntN(9)}
			ids, added, model[id] = append(ids, id), append(added, r), r
		}
		a.Add(now, added)
		a.Expire(now, 1<<30, neverNeeded)

		switch {
		case len(ids) == 0:
			continue
		case rng.IntN(20) == 0:
			a = Open(a.table, a.codec)
		default:
			id := ids[rng.IntN(len(ids))]
			a.Remove(id)
			delete(model, id)
		}

		for range 50 {
			id := ids[rng.IntN(len(ids))]
			want, kept := model[id]
			data, found := a.Find(id)
			if found && string(data) != string(want.Data) || !found && kept && want.Until > now {
				t.Fatalf("at %d: %s is %q, %v; want %+v", now, id, data, found, want)
			}
		}
	}

	a.Expire(1000, 1<<30, neverNeeded)
	if a.Len() != 0 || a.Due() != 0 || a.table.Len() != 0 {
		t.Errorf("after the last expiry: %d records, due at %d, %d entries in the table", a.Len(), a.Due(), a.table.Len())
	}
}

func numbered(prefix string, n int, like Record) []Record {
	records := make([]Record, n)
	for i := range records {
		records[i] = like
		records[i].ID = prefix + strconv.Itoa(i)
	}
	return records
}

// What a hub loads at its start, and what it keeps in memory, must be a small part of the records.
func TestArchive_IsPacked(t *testing.T) {
	const blocks, perBlock = 200, 500
	a := newArchive()
	for i := range blocks {
		a.Add(1, numbered(fmt.Sprintf("order-%d-", i), perBlock, Record{Data: make([]byte, 100), Until: 1000}))
	}

	waiting := 0
	for _, b := range a.index.buckets {
		waiting += len(b.waiting) / entryBytes
	}
	const records = blocks * perBlock
	if entries, size := a.table.Len(), a.table.Bytes(); entries > records/50 || size > 20*records || waiting > records/20 {
		t.Errorf("%d records take %d entries with %d bytes, and %d wait in memory", records, entries, size, waiting)
	}
}

func TestArchive_KeepsWhatIsStillNeeded(t *testing.T) {
	a := newArchive()
	a.Add(1, numbered("child-", 3, Record{Until: 10, Dependent: true}))
	a.Expire(10, 100, func(r *Record) bool {
		r.Until = 20
		return r.ID == "child-1"
	})

	_, kept := a.Find("child-1")
	if _, other := a.Find("child-0"); !kept || other || a.Due() != 20 {
		t.Errorf("the needed record is kept: %v, another: %v; due at %d", kept, other, a.Due())
	}
}

func TestArchive_ShedsOnlyWhatIsDispensable(t *testing.T) {
	a := newArchive()
	a.Add(1, append(numbered("generated-", 3, Record{Until: 99, Dispensable: true}), numbered("chosen-", 3, Record{Until: 99})...))
	for a.CanShed() {
		a.Shed(2, neverNeeded)
	}

	_, chosen := a.Find("chosen-1")
	if _, generated := a.Find("generated-1"); !chosen || generated || a.Len() != 3 {
		t.Errorf("a chosen ID is kept: %v, a generated one: %v; %d records", chosen, generated, a.Len())
	}
}

func TestArchive_ListsInPages(t *testing.T) {
	a := newArchive()
	a.Add(1, numbered("a", 2, Record{Until: 99, Marks: 1}))
	a.Add(1, numbered("other", 2, Record{Until: 99, Marks: 2}))
	a.Add(1, numbered("b", 3, Record{Until: 99, Marks: 1}))
	a.Remove("b1")

	var listed []string
	for after, more := (Position{}), true; more; {
		more = false
		for at, r := range a.Newest(after, 1) {
			after, more, listed = at, true, append(listed, r.ID)
			break
		}
	}
	if got := fmt.Sprint(listed); got != "[b2 b0 a1 a0]" {
		t.Errorf("listed %s", got)
	}
}

// After a failover, a list continues at another replica, which may have loaded a snapshot at any moment.
func TestArchive_PositionsHoldAtAllReplicas(t *testing.T) {
	running, restored := newArchive(), newArchive()
	newest := func(a *Archive) Position {
		for at := range a.Newest(Position{}, 1) {
			return at
		}
		return Position{}
	}

	// The archives become empty at 2. Later, their newest blocks are dropped before the older ones.
	for i, lifetime := range []int64{1, 99, 1, 1, 1, 99} {
		now := int64(i + 1)
		running.Expire(now, 1<<30, neverNeeded)
		restored.Expire(now, 1<<30, neverNeeded)
		restored = Open(restored.table, restored.codec)

		records := numbered(fmt.Sprint(now, "-"), 100, Record{Until: now + lifetime, Marks: 1})
		running.Add(now, records)
		restored.Add(now, records)
		if got, want := newest(restored), newest(running); got != want {
			t.Fatalf("at %d the newest record is at %v, and at the other replica at %v", now, got, want)
		}
	}
}
