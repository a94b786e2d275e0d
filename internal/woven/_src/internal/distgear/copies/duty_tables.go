package copies

// This file stores duties. Each copy has two maps at the hub, under roots of their own, and no other copy holds them while
// it lives. So a duty costs no token and no message to another copy.
//
// The copy never reads its own maps, and keeps them empty. It writes the entries of the duties that have changed into each
// commit. A deferred call that has run by then is never stored, and what it captures stays private.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A storedDuty is an entry of a table. The state knows it by its name and those of its fields.
type storedDuty struct {
	Site  string
	Kind  uint8       // a runtime.DGDutyKind
	Run   func()      // nil if it has a Timer, or has begun
	Timer *TimerState // nil unless the program can stop or reset it

	// The duties of one goroutine have one Chain, and an heir begins with the greatest Depth.
	Chain, Depth uint64

	// Due is the time of readClock at which a timer fires or a goroutine's wait ends, or 0. Period is that of a ticker,
	// or the length of the wait of a goroutine that serves.
	Due, Period int64
	Waits       []storedWait // of a sleeper: see duty_sleeps.go

	HasFired bool // its Timer cannot be stopped any more
	HasBegun bool // a change that it has made is stored, so it must not run again

	// See heir_parking.go.
	IsOnTrial bool // an heir has started it, and it has neither ended nor passed
	HasPassed bool // it has come to its wait in the copy that has this table
	Strikes   uint8
	ParkedBy  string
}

var dutyMapType = abi.TypeOf(map[uint64]storedDuty(nil))

// A dutyTable is a map that this copy writes: one of its own, or one that it has inherited and is emptying.
type dutyTable struct {
	protocol.DutyTable
	path   string
	stored *storedMap

	// These are for the next commit.
	changed        []*duty
	removed        []uint64
	hasChangedRoot bool

	// An inherited table is given up once it has been read, and none of its duties is left in it.
	isRead    bool
	remaining int
	blamed    uint64 // the Culprit that its former owner has left
	failed    string // and the Builds
}

// makeTables is a part of the join. A build without inherit: takes part only in a state that has duties.
func (b *dutyBook) makeTables(roots map[string]protocol.Root) {
	takesPart := runtime.DGInherits
	for path, root := range roots {
		takesPart = takesPart || protocol.IsDutyRoot(path) && describeTable(root).Owner != 0
	}
	if !takesPart {
		return
	}

	number := 0
	newTable := func(isUrgent bool) *dutyTable {
		t := &dutyTable{DutyTable: protocol.DutyTable{Owner: thisCopy.number, IsUrgent: isUrgent}, hasChangedRoot: true}
		t.Builds = symbols.buildName() + ";"
		for t.path == "" || describeTable(roots[t.path]).Owner != 0 {
			number++
			t.path = protocol.DutyRoot + lite.Decimal(number)
		}

		header := maps.NewEmptyMap()
		runtime.DGTagMap((*runtime.DGMapType)(unsafe.Pointer(dutyMapType)), header)
		t.stored = mapOf(member.Share(describePrivate(unsafe.Pointer(header))))
		b.tables = append(b.tables, t)
		return t
	}
	b.urgent, b.timed = newTable(true), newTable(false)
}

func describeTable(root protocol.Root) protocol.DutyTable {
	return (&protocol.Reader{Rest: root.Fields}).DutyTable()
}

// writeRoot appends the record of the table's root. The hub frees a table without an owner.
func (t *dutyTable) writeRoot(w *protocol.Writer) {
	var fields protocol.Writer
	fields.DutyTable(t.DutyTable)
	w.Byte(protocol.RecordRoot)
	w.Root(protocol.Root{Path: t.path, Object: t.stored.ID(), IsVariable: t.Owner != 0, Fields: fields})
}

// save has the next commit carry the duty as it is by then, unless it is not recorded.
func (d *duty) save() {
	if d.table != nil && !d.isChanged && !answers.hasRetired {
		d.isChanged = true
		d.table.changed = append(d.table.changed, d)
		member.CommitSoon()
	}
}

// moveTo takes the duty out of its table, if it is in one, and puts it into another, unless that is nil. Both happen in
// one commit.
func (d *duty) moveTo(table *dutyTable) {
	if from := d.table; from != nil {
		from.remaining--
		if d.isStored && !answers.hasRetired {
			from.removed = append(from.removed, d.id)
			member.CommitSoon()
		}
	}

	d.table, d.isStored, d.isChanged = table, false, false
	if table != nil {
		table.remaining++
		d.save()
	} else {
		d.endLastTry()
	}
}

// Committing implements member.Guard.
func (*answerGate) Committing() {
	duties.tables = lite.Filter(duties.tables, func(t *dutyTable) bool {
		t.writeEntries()
		if t.isRead && t.remaining == 0 {
			t.DutyTable, t.hasChangedRoot = protocol.DutyTable{}, true
		}

		if t.hasChangedRoot {
			var w protocol.Writer
			t.writeRoot(&w)
			member.AddConcluding(w)
			t.hasChangedRoot = false
		}
		return t.Owner != 0
	})
}

func (t *dutyTable) writeEntries() {
	if len(t.changed)+len(t.removed) == 0 {
		return
	}

	keys, elements := layoutOf(dutyMapType.Key()), layoutOf(dutyMapType.Elem())
	add := func(id *uint64, element *storedDuty) {
		entryWriter.identity.DutyIdentity(*id) // a number is its own identity, so nothing else is added to that
		entryWriter.add(t.stored, keys, elements, unsafe.Pointer(id), unsafe.Pointer(element))
	}

	hasEntries := len(t.removed) > 0
	for i := range t.removed {
		add(&t.removed[i], nil)
	}
	for _, d := range t.changed {
		if d.table == t && d.isChanged {
			d.isChanged, d.isStored, hasEntries, duties.hasStoredAny = false, true, true, true
			add(&d.id, &d.storedDuty)
		}
	}
	if hasEntries {
		entryWriter.endRecord(t.stored)
	}

	clear(t.changed)
	t.changed, t.removed = t.changed[:0], t.removed[:0]
}

// read returns the duty in an entry of an inherited table.
func (t *dutyTable) read(e protocol.Entry) *duty {
	d := &duty{table: t, isStored: true, isInherited: true}
	decodeKey(e.Key, layoutOf(dutyMapType.Key()), unsafe.Pointer(&d.id))
	restoreValue(e.Element, layoutOf(dutyMapType.Elem()), unsafe.Pointer(&d.storedDuty))
	t.remaining++
	return d
}
