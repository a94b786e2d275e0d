package disk

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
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
	lengths := []int{0, 1, 2, OrderedPrefix - 1, OrderedPrefix, chunkSize, chunkSize + 1, 3 * chunkSize}
	text := func() string {
		return strings.Repeat(fmt.Sprint(random.IntN(3)), lengths[random.IntN(len(lengths))]) + "xy"[:random.IntN(3)]
	}

	for range 120 {
		key, value := text(), text()
		switch n := random.IntN(40); {
		case n == 0:
			check(t, db.Drop([]byte("1")))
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

	check(t, db.Drop(nil))
	if used := db.Used(); used > 8*pageSize {
		t.Errorf("an empty file uses %d bytes", used)
	}
}

func TestFullDiskLosesNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	db, err := Open(path)
	check(t, err)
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

	check(t, db.Drop([]byte("a")))
	check(t, put("b"))
	if db.Size() > 1<<20 {
		t.Errorf("the file has %d bytes: freed pages were not used again", db.Size())
	}
	check(t, db.Close())

	db, err = Open(path)
	check(t, err)
	expect(t, db, map[string]string{"b": value})
	check(t, db.Close())
}
