package copies

// This file reports a change of what each copy has for itself because nothing was to change it: a setting, or a
// package-level variable that the state points to. No barrier watches private memory, so the copy compares digests.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/spine"
	"runtime"
	"unsafe"
)

const (
	// Comparisons lie at least leastWatchPeriod apart, and take at most one part in watchShare of the time.
	leastWatchPeriod = 1000 * millisecond
	watchShare       = 1000

	// largestHashed is the size up to which the join notes the bytes of each variable.
	largestHashed = 64 << 10
)

// A watchedValue is a setting or a variable that has not changed so far.
type watchedValue struct {
	name      string
	typ       *abi.Type
	address   unsafe.Pointer
	isSetting bool

	sum    uint64
	hasSum bool
}

// A valueWatch is empty before the join.
type valueWatch struct {
	values []*watchedValue
	dueAt  int64

	hashes    map[*image.Variable]uint64 // of their bytes at the join
	isWatched map[*image.Variable]bool
	parts     map[unsafe.Pointer]string // the objects that settings lead to, with the name of the setting
}

var watched valueWatch

// begin follows ownSpine.list, with the world stopped.
func (w *valueWatch) begin() {
	w.hashes, w.isWatched, w.parts = map[*image.Variable]uint64{}, map[*image.Variable]bool{}, map[unsafe.Pointer]string{}
	for _, s := range ownSpine.objects {
		for _, f := range s.fields {
			if f.isSetting {
				w.watchSetting(f.name, f.typ, f.address)
			}
		}
	}

	for _, v := range image.Variables() {
		if v.Size <= largestHashed && v.HasName() {
			w.hashes[v] = hashOfVariable(v)
		}
		if v.Type != nil && ownSpine.byStart[v.Address] == nil && isListedVariable(v) {
			w.isWatched[v] = true
			w.watchSetting(v.Name, v.Type, v.Address)
		}
	}
}

func hashOfVariable(v *image.Variable) uint64 {
	return runtime.DGHashBytes(lite.BytesAt(v.Address, v.Size), 0)
}

func (w *valueWatch) watchSetting(name string, t *abi.Type, p unsafe.Pointer) {
	d := digester{isExact: true, meet: func(part unsafe.Pointer) { w.parts[startOfObject(part)] = name }}.digest(t, p)
	w.values = append(w.values, &watchedValue{name, t, p, true, d.sum, !d.isPartial})
}

// mayName reports whether a pointer into a variable may mean each copy's own. With one active copy that is right until a
// take-over, so a change is only reported.
func (w *valueWatch) mayName(v *image.Variable) bool {
	if !runtime.DGHasOneActive && !w.isWatched[v] && !isServiceForHeirs(placeOfVariable(v)) && (isMadeToChange(v.Type) || w.hasChanged(v)) {
		return false
	}
	w.watchVariable(v)
	return true
}

func (w *valueWatch) hasChanged(v *image.Variable) bool {
	hash, isNoted := w.hashes[v]
	return isNoted && hash != hashOfVariable(v)
}

// isMadeToChange reports whether a lock, an atomic value or a channel lies within a type.
func isMadeToChange(t *abi.Type) bool {
	s := spineType(elementOf(t))
	isMade := s.Kind == spine.Chan || s.Package == "sync" || s.Package == "sync/atomic"
	for i := 0; s.Kind == spine.Struct && i < len(s.Fields); i++ {
		isMade = isMade || isMadeToChange(elementOf(t).StructType().Fields[i].Typ)
	}
	return isMade
}

// watchVariable leaves the first digest to the next comparison, which stops the world.
func (w *valueWatch) watchVariable(v *image.Variable) {
	if !w.isWatched[v] && ownSpine.byStart[v.Address] == nil && !spineType(v.Type).IsOwnByType() {
		w.isWatched[v], w.dueAt = true, 0
		w.values = append(w.values, &watchedValue{name: v.Name, typ: v.Type, address: v.Address})
	}
}

// watch runs in each turn of the link's goroutine.
func (w *valueWatch) watch(now int64) {
	if now >= w.dueAt && w.compare() {
		w.dueAt = now + max(leastWatchPeriod, watchShare*(runtime.DGNow()-now))
	}
}

// compare reports whether there was anything to compare.
func (w *valueWatch) compare() bool {
	if len(w.values) == 0 || runtime.DGAwaitsJoin.Load() {
		return false
	}

	var changed []*watchedValue
	runtime.DGWithWorldStopped(func() {
		for _, v := range w.values {
			d := digester{isExact: true}.digest(v.typ, v.address)
			if v.hasSum && !d.isPartial && d.sum != v.sum || !v.isSetting && !isMadeToChange(v.typ) && w.hasChanged(image.VariableAt(v.address)) {
				changed = append(changed, v)
			} else if !d.isPartial {
				v.sum, v.hasSum = d.sum, true
			}
		}
	})

	for _, v := range changed {
		w.values = lite.Without(w.values, v)
		v.warnOfChange()
	}
	return true
}

func (v *watchedValue) warnOfChange() {
	if v.isSetting {
		warnOnce("the setting " + v.name + " has changed since this copy joined. No other copy sees that, and a restart undoes it; " +
			"if requests change it, take " + v.name + " out of settings: in distgear.yaml, or the struct around it")
	} else {
		warnOnce("the state points to the variable " + v.name + ", which has changed in this copy alone; add " + v.name +
			" to roots: in distgear.yaml")
	}
}

// warnIfOfSetting precedes the sharing of an object.
func (w *valueWatch) warnIfOfSetting(p unsafe.Pointer) {
	if len(w.parts) == 0 {
		return
	}
	if name := w.parts[startOfObject(p)]; name != "" {
		warnOnce(image.DescribeCaller() + " stores a pointer to a part of the setting " + name + ". That part is stored, and keeps its value " +
			"in later deployments; store its key or index instead, and look it up at each use")
	}
}
