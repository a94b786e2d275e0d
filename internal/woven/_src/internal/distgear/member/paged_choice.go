package member

// This file decides which maps are paged. A map becomes paged only while it changes, when a program
// without races uses it nowhere else.

import (
	"internal/abi"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"internal/stringslite"
	"runtime"
)

// leastPaged is the length from which a map is paged, unless its variable is named. Smaller ones are
// mostly parts of values, and are evicted with those.
const leastPaged = 1000

var paging struct {
	variables []*variable // that the settings name
	names     []string
	limited   bool // the user has set the memory
}

func configurePagingAtHome() {
	// The rest is for the collector's own tables, stacks, code, and the work of an eviction.
	ceiling := runtime.DGNumberSetting(protocol.EnvMemory) / 10 * 4
	if paging.limited = ceiling != 0; !paging.limited {
		ceiling = runtime.DGNumberSetting(protocol.EnvMachineMemory) / 10 * 6
	}
	configurePaging(runtime.DGSetting(protocol.EnvPaged), uint64(ceiling))
	if homebound != "" && len(paging.names) > 0 {
		runtime.DGWriteOutput(2, []byte("distgear: no map is paged: "+homebound+"\n"))
	}

	// Only a warning: the same settings serve the tests of all packages.
	for _, name := range paging.names {
		if !programHas(name) {
			runtime.DGWriteOutput(2, []byte("distgear: paged: the program has no package-level variable and no type "+name+"\n"))
		}
	}
}

func programHas(name string) (found bool) {
	note := func(candidate string) { found = found || candidate == name || afterLastSlash(candidate) == name }
	for _, v := range paging.variables {
		note(v.Name)
	}
	runtime.DGEachPointerType(func(t *abi.Type) { note(qualifiedName(t.Elem())) })
	return found
}

func encodePagingSettings(w *protocol.Writer) {
	w.Text(runtime.DGSetting(protocol.EnvPaged))
	w.Uint(runtime.DGPaging.Ceiling)
}

func configurePaging(names string, ceiling uint64) {
	runtime.DGPager, maps.DGLookUp, maps.DGAdvance = pager{}, lookUp, advanceRange
	runtime.DGPaging.Named, runtime.DGPaging.Ceiling = names != "", ceiling
	paging.names, resident = splitList(names), newResidents()

	for _, v := range image.variables {
		if !isNamedForPaging(v.Name) {
			continue
		}
		if v.Type == nil || v.Type.Kind() != abi.Map || v.Type.Elem().Kind() != abi.Pointer || !canEncodeKey(v.Type.Key()) {
			fail(v.Name + " cannot be paged: it must be a map to pointers, with keys made of strings, integers and booleans")
		}
		paging.variables = append(paging.variables, v)
	}
}

func isNamedForPaging(name string) bool {
	return len(paging.names) > 0 && (contains(paging.names, name) || contains(paging.names, afterLastSlash(name)))
}

func (pager) Consider(t *runtime.DGMapType, header *maps.Map) {
	if homebound != "" {
		return
	}
	named := false
	for _, v := range paging.variables {
		named = named || *(**maps.Map)(v.Address) == header
	}
	if !named && header.Used() < leastPaged || !isHome() && !header.DG.Shared || !canEncodeKey(t.Key) || !canTravel(&t.Type) {
		return
	}

	reason := "the settings name it"
	if !named && !isNamedForPaging(qualifiedName(t.Elem.Elem())) {
		if !runtime.DGMemoryIsShort() || !programChangesMap() {
			return
		}
		reason = "memory is short"
	}

	lock()
	defer unlock()
	if settings.explain {
		name, _ := runtime.DGTypeName(&t.Type)
		explain("the " + name + " in " + describeCode(callerInProgram()) + " is paged: " + reason)
	}
	beginPaging(t, header)
	noteNews(header)
}

// programChangesMap tells the program's maps from those that the standard library keeps for itself.
func programChangesMap() bool {
	lock()
	defer unlock()

	var pcs [16]uintptr
	for _, pc := range pcs[:runtime.Callers(2, pcs[:])] {
		if name := frameAt(pc).Function; !stringslite.HasPrefix(name, "runtime.") && !stringslite.HasPrefix(name, "internal/") {
			return isOfProgram(pc) || stringslite.HasPrefix(name, "reflect.")
		}
	}
	return false
}
