package statedump

// These tests make their states by importing. Package conformance exports what real copies have stored, and lets them join.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
	"unicode/utf16"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A state is a Destination whose heap is mostly in its store.
type state struct {
	*coordinator.Machine
	heaptest.Store
	process uint32
	reads   int
	refusal string
}

func newState() *state {
	s := &state{Machine: coordinator.New(func(uint32, []byte, bool) {}), Store: heaptest.Store{}}
	s.Configure(heap.Config{Store: func() heap.Store { return s }, Memory: func() int64 { return 128 << 10 }})
	s.AdmitCopies()
	return s
}

func (s *state) Get(key string) (string, bool) {
	s.reads++
	return s.Store.Get(key)
}

func (s *state) Begin(lastCopy uint32) (uint32, error) {
	s.NumberAbove(lastCopy)
	s.process = s.Join()
	return s.process, nil
}

func (s *state) Conclude(Summary) error { return nil }

func (s *state) Send(frame []byte) error {
	for s.Receive(s.process, frame); s.Busy(); {
		s.Work()
	}
	if dismissals := s.TakeDismissals(); len(dismissals) > 0 {
		s.refusal = dismissals[0].Text
		return errors.New(s.refusal)
	}
	return nil
}

func imported(t *testing.T, file string) *state {
	t.Helper()
	s := newState()
	if _, err := Import(strings.NewReader(file), s); err != nil {
		t.Fatal(err)
	}
	return s
}

// export returns the file from its clock on, which leaves out where it comes from.
func (s *state) export(t *testing.T, pause func()) string {
	t.Helper()
	snapshot := s.Freeze(1 << 30)
	defer snapshot.Heap.Close()

	var file strings.Builder
	if err := Export(snapshot, Origin{}, &file, func() error { pause(); return nil }); err != nil {
		t.Fatal(err)
	}
	return fromClock(file.String())
}

func fromClock(file string) string { return file[strings.Index(file, `"clock"`):] }

func shopFile(t testing.TB) string {
	file, err := os.ReadFile("testdata/shop.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	return string(file)
}

func expectLines(t *testing.T, got, want string) {
	t.Helper()
	for i, line := range strings.Split(got, "\n") {
		if wanted, rest, _ := strings.Cut(want, "\n"); line == wanted {
			want = rest
		} else {
			t.Fatalf("line %d is\n%.5000s\nand should be\n%.5000s", i+1, line, wanted)
		}
	}
	if want != "" {
		t.Fatalf("the file lacks %.500s", want)
	}
}

func TestExport_EqualsTheImportedFile(t *testing.T) {
	file := shopFile(t)
	s := imported(t, file)
	expectLines(t, s.export(t, func() {}), fromClock(file))
	if s.Next() != 9 {
		t.Errorf("after the copy 7 and the import, the next copy has the number %d", s.Next())
	}
}

// asJQ does to each line what jq 1.6 with -S does: it sorts the members, indents, and takes every number for a float64.
func asJQ(t *testing.T, file string) (result string) {
	for line := range strings.Lines(file) {
		var value any
		if err := json.Unmarshal([]byte(line), &value); err != nil {
			t.Fatal(err)
		}
		indented, _ := json.MarshalIndent(value, "", "  ")
		result += string(indented) + "\n"
	}
	return result
}

func TestImport_ReadsFilesAsToolsLeaveThem(t *testing.T) {
	file := shopFile(t)
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(file)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}

	for name, variant := range map[string]string{
		"jq":          asJQ(t, file),
		"CRLF":        strings.ReplaceAll(file, "\n", "\r\n"),
		"BOM":         "\ufeff" + file,
		"UTF-16":      string(wide),
		"blank lines": "\n" + strings.ReplaceAll(file, "\n", "\n \n"),
		"no last end": strings.TrimSpace(file),
		"exponent":    strings.Replace(file, "[10,20,", "[1e1,20.0,", 1),
		"no paths":    strings.ReplaceAll(file, `"path":"main.shop.sessions","key"`, `"key"`),
		"escapes":     strings.Replace(file, `"user":"Anna"`, `"\u0075ser":"\u0041nna"`, 1),
	} {
		t.Run(name, func(t *testing.T) {
			s := newState()
			if _, err := Import(iotest.HalfReader(strings.NewReader(variant)), s); err != nil {
				t.Fatal(err)
			}
			expectLines(t, s.export(t, func() {}), fromClock(file))
		})
	}
}

// expectFault imports a file that must be refused, and returns why.
func expectFault(t *testing.T, file string) string {
	t.Helper()
	s := newState()
	_, err := Import(strings.NewReader(file), s)
	if _, isFault := errors.AsType[*Fault](err); !isFault {
		t.Fatalf("got %v for the file that ends with %q", err, file[max(len(file)-50, 0):])
	}

	for s.Lose(s.process); s.Busy(); {
		s.Work()
	}
	if !s.IsVacant() {
		t.Fatalf("a state is left after %v", err)
	}
	return err.Error()
}

func TestImport_EveryPrefixIsRefused(t *testing.T) {
	file := strings.TrimSpace(shopFile(t))
	step := testkit.Sized(7, 1)
	for length := range len(file) {
		if length%step == 0 || strings.Contains(file[length-1:length+1], "\n") || len(file)-length < 30 {
			expectFault(t, file[:length])
		}
	}
}

func TestImport_NamesTheLineOfEachFault(t *testing.T) {
	file := shopFile(t)
	lines := strings.SplitAfter(file, "\n")
	for _, c := range [][3]string{
		{lines[0], "", "line 1: this is not the first line"},
		{`"version":1`, `"version":2`, "line 1: the file has version 2"},
		{`"copies":7`, `"copies":7,"value":{}`, "line 1: the first line is not as the export wrote it"},
		{`"kind":"bool"`, `"kind":"boolean"`, "line 1: the catalogue has an entry that is malformed"},
		{lines[6], "", "line 4: this refers to the object 3, and no line has"},
		{lines[6], lines[6] + lines[6], "line 8: the object 3 is defined in line 7 already"},
		{lines[2], "", `line 3: this is a part of the object 2, and no earlier line has "id": 2`},
		{`"path":"main.shop.sessions","key":"bert"`, `"path":"main.shop.former","key":"bert"`, `line 5: this is "in" the object 2, whose line 3 has another "path"`},
		{`{"in":6,`, `{"in":6,"path":"main.shop.sessions",`, `line 11: this is "in" the object 6, whose line 10 has another "path"`},
		{lines[12], "", "line 13: the object 7 lacks its elements from 0 on"},
		{lines[13], lines[13] + lines[0], "line 15: this follows the last line"},
		{lines[13], `{"error":"the hub has restarted"}`, `line 14: the export that wrote this file has failed: "the hub has restarted"`},
		{lines[5], "null\n", "line 6: this is not a JSON object"},
		{`"key":"nobody"`, `"key":"anna"`, "line 6: the map has this key already, from line 4"},
		{`{"key":0,"value":2}`, `{"key":0,"value":2},{"key":-0,"value":2}`, "the map has this key already"},
		{`"0":null`, `"0":null,"0.0":null`, "the map has this key already"},
		{`"user":"Anna"`, `"user":7`, "line 4: .value.user: write a string"},
		{`"user":"Anna"`, `"usr":"Anna"`, `line 4: .value: main.session has no member "usr"`},
		{`"user":"Anna"`, `"user":"Anna","user":"Ann"`, `the member "user" occurs twice`},
		{`"user":"Anna",`, `"user":"Anna" `, "line 4: .value: this is not valid JSON"},
		{`"cart":[1,2]`, `"cart":[1,2.5]`, ".value.cart[1]: this is a int: write a whole number"},
		{`"x":1,"name":"old`, `"x":3000000000,"name":"old`, "line 13: .values[0].x: the number is out of range"},
		{`"x":1,"name":"old`, `"x":{"$float64":1},"name":"old`, "no build has stored an float64"},
		{`"key":"bert","value":{"$ref":3}`, `"key":"bert","value":{"$ref":4}`, "the object 4 is a main.session here, and a [4]int in line 2"},
		{`"key":"bert","value":{"$ref":3}`, `"key":"bert","value":{"$ref":4,"$of":"[4]int"}`, "has another type than its place"},
		{`"key":"bert","value":{"$ref":3}`, `"key":"bert","value":{"$empty":true}`, "has another type than its place"},
		{`"$len":1,"$cap":2`, `"$len":1,"$cap":3`, "or too few elements"},
		{`"$len":1,"$cap":2`, `"$len":3,"$cap":2`, "longer than its capacity"},
		{`"$at":3,`, `"$at":300,"$unsafe":true,`, "has no address 300"},
		{`"key":"bert","value":{"$ref":3}`, `"key":"bert","value":{"$ref":4,"$of":"[4]int","$unsafe":true}`, "could crash a copy"},
		{`"key":"bert","value":{"$ref":3}`, `"key":"bert","value":{"$ref":3,"user":""}`, `line 5: .value: this is only a reference, so it cannot have the member "user"; change the line with "id": 3`},
		{`{"x":1,"name":"old layer"},`, "", `line 13: .values: this has 1 elements and 998 "zeroes", and must have 1000 in all; a slice or an array keeps its length`},
		{`"raw$spare":6`, `"raw$spare":1e15`, "larger than 64 GiB"},
		{`["first","second"]`, `["1","2","3","4"]`, "the channel has capacity for 3 values"},
		{`"F":{"$func":"main.main.func func() closure{n}"},`, "", "a function needs its code"},
		{`{"$type":"int","$value":7}`, `{"$type":"bool","$value":true}`, "no copy has ever stored a bool in an interface"},
		{`{"$type":"int","$value":7}`, `{"$type":"map[any]int","$value":null}`, "cannot be a key"},
		{"time.Local m=", "time.Mars m=", `no variable "time.Mars"`},
		{`[10,20,30,`, `[10,20,`, "this has 3 elements, and must have 4"},
	} {
		if !strings.Contains(file, c[0]) {
			t.Fatalf("the file lacks %s", c[0])
		}
		if got := expectFault(t, strings.Replace(file, c[0], c[1], 1)); !strings.Contains(got, c[2]) {
			t.Errorf("with %.80s: got %q, want %q", c[1], got, c[2])
		}
	}
}

// An element that a filter has removed must not come back as a zero.
func TestImport_ARowInOneLineKeepsItsLength(t *testing.T) {
	for _, of := range []string{"[100]int", "(100)int"} {
		row := `"type":"` + of + `","value":[1,2,3],"zeroes":97}`
		file := imported(t, strings.NewReplacer(
			`"cart":[1,2],"cart$spare":[3]`, `"cart":{"$ref":8,"$of":"`+of+`","$len":3,"$cap":100}`,
			`"cart":[]`, `"cart":{"$ref":8,"$of":"`+of+`","$len":2,"$cap":100}`,
			`{"end"`, `{"id":8,`+row+`{"end"`,
		).Replace(shopFile(t))).export(t, func() {})
		if !strings.Contains(file, row) {
			t.Fatalf("the export lacks %s:\n%s", row, file)
		}

		if got := expectFault(t, `{"distgear":"state","version":1,`+strings.Replace(file, "[1,2,3]", "[1,3]", 1)); !strings.Contains(got, "must have 100 in all") {
			t.Errorf("%s: got %q", of, got)
		}
	}
}

// withField returns the shop with a further field in its sessions, and Anna's value of that.
func withField(t *testing.T, types, fieldType, members string) string {
	return strings.NewReplacer(
		`{"type":"main.session","kind"`, types+`,{"type":"main.session","kind"`,
		`{"name":"user",`, `{"name":"added","type":"`+fieldType+`"},{"name":"user",`,
		`"user":"Anna"`, members+`,"user":"Anna"`,
	).Replace(shopFile(t))
}

func TestImport_ALongArrayKeepsItsLength(t *testing.T) {
	const types = `{"type":"[65]int","kind":"array","size":65,"elem":"int"},{"type":"[1][65]int","kind":"array","size":1,"elem":"[65]int"},` +
		`{"type":"*[65]int","kind":"pointer","elem":"[65]int"},{"type":"[][65]int","kind":"slice","elem":"[65]int"}`
	full := "[71,72" + strings.Repeat(",3", 63) + "]"

	// The files have no counts, like those of earlier releases.
	for _, c := range []struct{ fieldType, value, exported string }{
		{"[65]int", "[71,72]", `[71,72],"added$zeroes":63`},
		{"[65]int", full, full + `,"added$zeroes":0`},
		{"[1][65]int", "[[71,72]]", `[{"$value":[71,72],"$zeroes":63}]`},
		{"[][65]int", "[[71,72]]", `[{"$value":[71,72],"$zeroes":63}]`},
		{"*[65]int", "[71,72]", `{"$value":{"$value":[71,72],"$zeroes":63}}`},
		{"*[65]int", `{"$of":"[70]int","$value":[71,72]}`, `{"$of":"[70]int","$value":{"$value":[71,72],"$zeroes":68}}`},
	} {
		exported := imported(t, withField(t, types, c.fieldType, `"added":`+c.value)).export(t, func() {})
		if !strings.Contains(exported, `"added":`+c.exported) {
			t.Errorf("the export lacks %s:\n%s", c.exported, exported[strings.Index(exported, `"key":"anna"`):][:300])
		}

		file := `{"distgear":"state","version":1,` + exported
		expectLines(t, imported(t, asJQ(t, file)).export(t, func() {}), exported)
		if got := expectFault(t, strings.Replace(file, "[71,72", "[72", 1)); !strings.Contains(got, `"$zeroes", and must have`) {
			t.Errorf("%s: got %q", c.fieldType, got)
		}
	}
}

// exportAt returns the whole export of a file's import.
func exportAt(t *testing.T, file string, nanosecond int) string {
	var exported strings.Builder
	origin := Origin{At: time.Date(2027, 1, 2, 3, 4, 5, nanosecond, time.UTC)}
	if err := Export(imported(t, file).Freeze(1<<30), origin, &exported, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	return exported.String()
}

// pasteEntry adds the entry with a key from one file to another, under the key "pasted".
func pasteEntry(t *testing.T, from, key, to string) string {
	for line := range strings.Lines(from) {
		if before, after, ok := strings.Cut(line, `"key":"`+key+`"`); ok {
			return strings.Replace(to, `{"end"`, before+`"key":"pasted"`+after+`{"end"`, 1)
		}
	}
	t.Fatalf("the file lacks the key %s", key)
	return ""
}

func TestImport_AReferenceFromAnotherExportIsRefused(t *testing.T) {
	shop := shopFile(t)
	later := exportAt(t, strings.Replace(shop, `"Bert"`, `"Carl"`, 1), 999_999_999)

	for _, earlier := range []string{shop, exportAt(t, shop, 123_456_789)} {
		if got := expectFault(t, pasteEntry(t, earlier, "bert", later)); !strings.Contains(got, "A reference from another export") {
			t.Errorf("got %q", got)
		}

		// An entry without references finds its map by its path.
		got := imported(t, pasteEntry(t, earlier, "nobody", later)).export(t, func() {})
		if !strings.Contains(got, `"path":"main.shop.sessions","key":"pasted","value":null`) {
			t.Errorf("the entry is missing in %s", got)
		}
	}
}

// The maps in an array have one path, and only those with entries have a line.
func TestImport_AnEntryFromAnotherExportFindsNoShard(t *testing.T) {
	withShards := func(shards string) string {
		return strings.NewReplacer(
			`{"type":"main.shop","kind"`, `{"type":"shards","kind":"array","size":2,"elem":"map[string]*main.session"},{"type":"main.shop","kind"`,
			`{"name":"open",`, `{"name":"shards","type":"shards"},{"name":"open",`,
			`"open":true`, `"shards":`+shards+`,"open":true`,
		).Replace(shopFile(t))
	}
	earlier, later := exportAt(t, withShards(`[{"left":null},{}]`), 1000), exportAt(t, withShards(`[{},{"right":null}]`), 2000)

	if got := expectFault(t, pasteEntry(t, earlier, "left", later)); !strings.Contains(got, "no earlier line has") {
		t.Errorf("got %q", got)
	}
}

func TestImport_TakesAConversionOnlyAsItWasExported(t *testing.T) {
	// The program reads two of its numbers as a slice of bytes, whose capacity reaches beyond them.
	named := func(name string) *storedform.Type {
		return &storedform.Type{Definition: catalogue.Definition{Name: name}}
	}
	holder, array := use{kind: catalogue.Slice, typ: named("uint8"), length: 17}, shape{Class: storedform.OfMemory, IsRow: true, Type: named("int"), Count: 4}
	converted := fmt.Sprintf(`"raw":{"$ref":4,"$at":2,"$of":"[4]int","$unsafe":%q,"$len":1,"$cap":17}`, holder.seal(storedform.Pointer{To: protocol.ToObject, Address: 2}, array))

	file := strings.Replace(shopFile(t), `"raw":{"$base64":"AAE="},"raw$spare":6`, converted, 1)
	expectLines(t, imported(t, file).export(t, func() {}), fromClock(file))

	for _, edit := range [][2]string{{`"$cap":17`, `"$cap":1700`}, {`"$at":2`, `"$at":3`}, {`"$ref":4,"$at":2,"$of":"[4]int"`, `"$ref":5,"$at":2,"$of":"[4]any"`}} {
		edited := strings.Replace(file, converted, strings.Replace(converted, edit[0], edit[1], 1), 1)
		if got := expectFault(t, edited); !strings.Contains(got, "could crash a copy") {
			t.Errorf("with %s: got %q", edit[1], got)
		}
	}
}

// Whatever a damaged file has, the hub's check finds nothing that Import has let through, and what is imported can be exported.
func TestImport_DamageIsRefusedOrHarmless(t *testing.T) {
	file, random := shopFile(t), rand.New(rand.NewPCG(testkit.Seed(t), 0))
	words := strings.FieldsFunc(file, func(r rune) bool { return strings.ContainsRune(",:\n", r) })
	for range testkit.Sized(400, 5000) {
		old, replacement := words[random.IntN(len(words))], words[random.IntN(len(words))]
		at := random.IntN(len(file))
		damaged := file[:at] + strings.Replace(file[at:], old, replacement, 1)

		s := newState()
		if _, err := Import(strings.NewReader(damaged), s); s.refusal != "" {
			t.Fatalf("%s for %s: %s", replacement, old, s.refusal)
		} else if err == nil {
			if err := Export(s.Freeze(1<<30), Origin{}, io.Discard, func() error { return nil }); err != nil {
				t.Fatalf("%s for %s: %v", replacement, old, err)
			}
		}
	}
}

// withSessions returns the shop with further sessions, each with a name of 1 KiB.
func withSessions(t *testing.T, count int) string {
	var added strings.Builder
	for i := range count {
		fmt.Fprintf(&added, `{"in":2,"key":"s%d","value":{"user":"%01024d"}}`+"\n", i, i)
	}
	return strings.Replace(shopFile(t), `{"end"`, added.String()+`{"end"`, 1)
}

func TestExport_ReadsEachPageOnlyAFewTimes(t *testing.T) {
	s := imported(t, withSessions(t, 10_000))
	s.Save()
	s.reads = 0

	pauses := 0
	file := s.export(t, func() { pauses++ })
	if pages := len(s.Store); s.reads > 3*pages {
		t.Errorf("%d reads of %d pages", s.reads, pages)
	}
	if lines := strings.Count(file, "\n"); lines != 10_014 || pauses < lines/10 {
		t.Errorf("%d lines with %d pauses", lines, pauses)
	}
}

func TestExport_IsOfOneMomentAndHasNoGarbage(t *testing.T) {
	const sessions = 2000
	s := imported(t, withSessions(t, sessions))
	before := s.export(t, func() {})

	shop, bySession := protocol.ID(s.process, firstListed+1), protocol.ID(s.process, firstListed+2)
	view := s.Inspect().Heap
	stored, _ := view.Find(bySession)
	mapType := bytes.Clone(stored.MapType)

	// The importer changes and deletes what the export has yet to write. Then its loss has all that collected.
	step := 0
	during := s.export(t, func() {
		var records heaptest.Records
		switch step++; {
		case step <= 50:
			var entries protocol.Writer
			for i := step - 1; i < sessions; i += 100 {
				entries.Entry(protocol.Entry{Key: storedform.ShortStringKey(fmt.Append(nil, "s", i))})
			}
			w := protocol.Writer(records.Change(shop, heaptest.Numbers(8, []byte{0})))
			w.Record(protocol.RecordEntries, bySession)
			w.Bytes(mapType)
			w.Bytes(entries)
			records = heaptest.Records(w)
		case step == 51:
			records = records.About(protocol.RecordClear, bySession)
		case step == 52:
			for s.Lose(s.process); s.Busy() || s.NeedsTick(); {
				s.Tick()
			}
			return
		default:
			return
		}
		if err := s.Send(records.Commit().Append(nil)); err != nil {
			t.Fatal(err)
		}
	})

	expectLines(t, during, before)
	if after := s.export(t, func() {}); s.HeapUsage().Objects > 100 || strings.Contains(after, "Anna") || !strings.Contains(after, `"open":false`) {
		t.Errorf("with %d objects, the next export is %.3000s", s.HeapUsage().Objects, after[strings.Index(after, "\n"):])
	}
}

func TestFreeze_EndsAtItsBoundAndChangesNothing(t *testing.T) {
	file := withSessions(t, 500)
	plain, frozen := imported(t, file), imported(t, file)
	snapshot := frozen.Freeze(4 << 10)

	for _, s := range []*state{plain, frozen} {
		if err := s.Send(heaptest.Records{}.About(protocol.RecordClear, protocol.ID(s.process, firstListed+2)).Commit().Append(nil)); err != nil {
			t.Fatal(err)
		}
	}
	if !snapshot.Heap.HasEnded() {
		t.Error("the moment keeps more than it may")
	}
	if !slices.Equal(plain.AppendBinary(nil), frozen.AppendBinary(nil)) {
		t.Error("the replica with the moment differs from the other")
	}
}

func TestFreeze_KeepsNothingOfNewerObjects(t *testing.T) {
	const objects = 1000
	s := imported(t, shopFile(t))
	snapshot := s.Freeze(2 * objects)

	for i := range uint64(objects) {
		id := protocol.ID(s.process, 1<<20+i)
		records := heaptest.Records{}.Declare(id, protocol.Growing, 2*protocol.BlockSize).Change(id, heaptest.Numbers(protocol.BlockSize, []byte{1}))
		if err := s.Send(records.Commit().Append(nil)); err != nil {
			t.Fatal(err)
		}
	}
	if snapshot.Heap.HasEnded() {
		t.Error("new objects have used up the room of the moment")
	}
}

// The zeroes at the end of each part are left out, and the last other byte may lie anywhere in a block.
func TestExport_LargeBytesComeInParts(t *testing.T) {
	const size = 2 * longestInPlace
	var parts strings.Builder
	used := []int{1, protocol.BlockSize, protocol.BlockSize + 1, 0, fullPart - protocol.BlockSize, fullPart - 1, fullPart}
	for i := range size / fullPart {
		length, zeroes := used[i%len(used)], ""
		if length < fullPart {
			zeroes = fmt.Sprintf(`,"zeroes":%d`, fullPart-length)
		}
		fmt.Fprintf(&parts, `{"in":8,"from":%d,"values":"%s"%s,"to":%d}`+"\n", i*fullPart, strings.Repeat("x", length), zeroes, (i+1)*fullPart)
	}

	file := strings.NewReplacer(
		`{"$base64":"AAE="},"raw$spare":6`, fmt.Sprintf(`{"$ref":8,"$of":"[%d]uint8","$len":1,"$cap":%[1]d}`, size),
		`{"end"`, fmt.Sprintf(`{"id":8,"type":"[%d]uint8"}%s{"end"`, size, &parts),
	).Replace(shopFile(t))
	_, rest, _ := strings.Cut(imported(t, file).export(t, func() {}), "uint8\"}\n{\"in\":")
	id, _, _ := strings.Cut(rest, ",")
	if !strings.HasPrefix(`{"in":`+rest, strings.ReplaceAll(parts.String(), `"in":8`, `"in":`+id)) {
		t.Errorf("the parts are %.300s", rest)
	}
}

func TestExport_AnEmptyBufferTakesNoRoom(t *testing.T) {
	shop := shopFile(t)
	file := imported(t, strings.Replace(shop, `{"$base64":"AAE="}`, `"used`+strings.Repeat(`\u0000`, 4*fullPart)+`"`, 1)).export(t, func() {})
	if len(file) > len(shop)+1000 || !strings.Contains(file, `"values":"used"`) {
		t.Errorf("the export has %d bytes", len(file))
	}
	expectLines(t, imported(t, `{"distgear":"state","version":1,`+file).export(t, func() {}), file)
}

func TestExport_ALongChainStaysReadable(t *testing.T) {
	var chain strings.Builder
	for id := 100; id < 600; id++ {
		fmt.Fprintf(&chain, `{"id":%d,"type":"main.session","value":{"friend":{"$ref":%d}}}`+"\n", id, id+1)
	}
	chain.WriteString(`{"id":600,"type":"main.session","value":{"user":"last"}}{"in":2,"key":"first","value":{"$ref":100}}{"end"`)
	file := imported(t, strings.Replace(shopFile(t), `{"end"`, chain.String(), 1)).export(t, func() {})

	if strings.Contains(file, strings.Repeat("}", 2*deepestInPlace)) || !strings.Contains(file, `"last"`) {
		t.Error("the chain is nested too deeply, or lacks its end")
	}
	again := imported(t, `{"distgear":"state","version":1,`+file).export(t, func() {})
	expectLines(t, again, file)
}
