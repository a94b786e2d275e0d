package disk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func temporary(t testing.TB) *DB {
	t.Helper()
	db, err := OpenTemp(t.TempDir())
	check(t, err)
	t.Cleanup(func() { check(t, db.Close()) })
	return db
}

func drop(db *DB, prefix string) error {
	return db.Update(func(tx *Tx) error {
		_, err := tx.DeletePrefix([]byte(prefix), 1<<30)
		return err
	})
}

func expect(t *testing.T, db *DB, want map[string]string) {
	t.Helper()
	for _, db.maxMapped = range []int64{residentLimit, 0} {
		check(t, db.View(func(tx *Tx) error { expectIn(t, tx, want); return nil }))
	}
}

func expectIn(t *testing.T, tx *Tx, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	var order []string
	for key, value := range tx.Range(nil, nil) {
		got[string(key)] = string(value)
		order = append(order, string(key[:min(len(key), OrderedPrefix)]))
		if again, ok := tx.Get(key); !ok || !bytes.Equal(again, value) {
			t.Fatalf("Get and Range differ for %.20q", key)
		}
		if _, ok := tx.Get([]byte(string(key) + "!")); ok {
			t.Fatalf("Get finds a key behind %.20q", key)
		}
		for first := range tx.Range(key, nil) {
			if !bytes.Equal(first, key) {
				t.Fatalf("Range from %.20q begins at %.20q", key, first)
			}
			break
		}
	}
	if !maps.Equal(got, want) || !slices.IsSorted(order) {
		t.Fatalf("got %d entries, want %d, with the same values and in order", len(got), len(want))
	}
}

func TestBehavesLikeAMap(t *testing.T) {
	db, model := temporary(t), map[string]string{}
	random := rand.New(rand.NewPCG(1, 2))
	lengths := []int{0, 1, 2, OrderedPrefix - 1, OrderedPrefix, maxInline, maxSlot - 1, 2 * maxSlot}
	text := func() string {
		return strings.Repeat(fmt.Sprint(random.IntN(3)), lengths[random.IntN(len(lengths))]) + "xy"[:random.IntN(3)]
	}

	for range 60 {
		key, value := text(), text()
		switch n := random.IntN(40); {
		case n == 0:
			check(t, drop(db, "1"))
			maps.DeleteFunc(model, func(key, _ string) bool { return strings.HasPrefix(key, "1") })
		case n < 10:
			check(t, db.Update(func(tx *Tx) error { return tx.Delete([]byte(key)) }))
			delete(model, key)
		default:
			check(t, db.Update(func(tx *Tx) error { return tx.Put([]byte(key), []byte(value)) }))
			model[key] = value
		}
		expect(t, db, model)
	}

	check(t, drop(db, ""))
	if used := db.Used(); used > 8*pageSize {
		t.Errorf("an empty file uses %d bytes", used)
	}
}

func TestFullDiskLosesNothing(t *testing.T) {
	db := temporary(t)
	value := strings.Repeat("v", 600<<10)
	put := func(key string) error {
		return db.Update(func(tx *Tx) error { return tx.Put([]byte(key), []byte(value)) })
	}

	db.SetQuota(1 << 20)
	check(t, put("a"))
	if err := put("b"); !errors.Is(err, ErrFull) {
		t.Fatalf("got %v, want ErrFull", err)
	}
	expect(t, db, map[string]string{"a": value})

	check(t, drop(db, "a"))
	check(t, put("b"))
	expect(t, db, map[string]string{"b": value})

	before := len(db.values.all)
	for range 10 {
		check(t, drop(db, "b"))
		check(t, put("b"))
	}
	if len(db.values.all) > before {
		t.Errorf("the file has grown from %d to %d slabs", before, len(db.values.all))
	}
}

// Slots are freed and taken again by updates that succeed or fail, while a snapshot refers to them.
func TestSnapshotsOutliveUpdates(t *testing.T) {
	db, model := temporary(t), map[string]string{}
	db.maxMapped = 0
	random := rand.New(rand.NewPCG(3, 4))
	update := func(result error) {
		next := maps.Clone(model)
		err := db.Update(func(tx *Tx) error {
			for range 400 {
				key := fmt.Sprint(random.IntN(600))
				if random.IntN(4) == 0 {
					delete(next, key)
					check(t, tx.Delete([]byte(key)))
					continue
				}
				next[key] = strings.Repeat(fmt.Sprint(random.Uint32()), []int{1, 20, 400}[random.IntN(3)])
				check(t, tx.Put([]byte(key), []byte(next[key])))
			}
			expectIn(t, tx, next)
			return result
		})
		if !errors.Is(err, result) {
			t.Fatal(err)
		}
		if err == nil {
			model = next
		}
	}

	for range 4 {
		before := model
		check(t, db.View(func(tx *Tx) error {
			if db.mapped > 0 { // otherwise an update may wait for this snapshot
				update(nil)
				update(nil)
			}
			expectIn(t, tx, before)
			return nil
		}))
		update(errors.New("given up"))
		update(nil)
		expect(t, db, model)
	}

	check(t, drop(db, ""))
	if used := db.values.used.Load(); used != 0 || len(db.values.empty) != len(db.values.all) {
		t.Errorf("%d bytes of values are left", used)
	}
}
