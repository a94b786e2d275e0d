package paging

// This file decides which maps are paged. A map becomes paged only while it changes, when a program
// without races uses it nowhere else.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"internal/stringslite"
	"runtime"
)

// leastPaged is the length from which a map is paged, unless its variable is named. Smaller ones are
// mostly parts of values, and are evicted with those.
const leastPaged = 1000

// configuration are constant once the process has joined.
type configuration struct {
	side      side
	names     []string          // of variables and types, from the settings
	variables []*image.Variable // that those name
	memory    pacer.Memory      // at home only
}

// A copy keeps this side. It pages no map, so the side has nothing to do.
var settings = configuration{side: memberSide{}}

// ConfigureAtHome reads the settings for paged maps, and warns of those that have no effect.
func (pager) ConfigureAtHome() {
	names := runtime.DGSetting(protocol.EnvPaged)
	settings.memory = pacer.Memory{
		Limit:     uint64(runtime.DGNumberSetting(protocol.EnvMemory)),
		Machine:   uint64(runtime.DGNumberSetting(protocol.EnvMachineMemory)),
		NamedMaps: names != "",
	}
	configure(homeSide{}, names, settings.memory.Ceiling())

	if member.WhyHomebound() != "" && len(settings.names) > 0 {
		runtime.DGWriteMessage([]byte("distgear: no map is paged: " + member.WhyHomebound() + "\n"))
	}

	// Only a warning: the same settings serve the tests of all packages.
	for _, name := range settings.names {
		if !programHas(name) {
			runtime.DGWriteMessage([]byte("distgear: paged: the program has no package-level variable and no type " + name + "\n"))
		}
	}
}

// programHas reports whether a name from the settings is that of a variable or a type.
func programHas(name string) (found bool) {
	note := func(candidate string) { found = found || candidate == name || lite.AfterLastSlash(candidate) == name }
	for _, v := range settings.variables {
		note(v.Name)
	}
	runtime.DGEachPointerType(func(t *abi.Type) { note(typeinfo.QualifiedName(t.Elem())) })
	return found
}

// EncodeSettings writes a part of a greeting, and DecodeSettings applies it.
func (pager) EncodeSettings(w *protocol.Writer) {
	w.Text(runtime.DGSetting(protocol.EnvPaged))
	w.Uint(runtime.DGPaging.Ceiling)
}

func (pager) DecodeSettings(r *protocol.Reader) { configure(memberSide{}, r.Text(), r.Uint()) }

// configure applies home's settings, at home or in a member. It ends the program if they name a
// variable that cannot be paged.
func configure(side side, names string, ceiling uint64) {
	settings.side = side
	runtime.DGPager = pager{}
	maps.DGLookUp = lookUp
	maps.DGAdvance = advanceRange

	runtime.DGPaging.Named = names != ""
	runtime.DGPaging.Ceiling = ceiling
	settings.names = lite.SplitList(names)
	resident = newResidents()

	for _, v := range image.Variables() {
		if !isNamedForPaging(v.Name) {
			continue
		}
		if v.Type == nil || v.Type.Kind() != abi.Map || v.Type.Elem().Kind() != abi.Pointer || !canEncodeKey(v.Type.Key()) {
			fail(v.Name + " cannot be paged: it must be a map to pointers, with keys made of strings, integers and booleans")
		}
		settings.variables = append(settings.variables, v)
	}
}

func isNamedForPaging(name string) bool {
	return len(settings.names) > 0 && (lite.Contains(settings.names, name) || lite.Contains(settings.names, lite.AfterLastSlash(name)))
}

// ConsiderPaging makes a map a paged one if there is a reason. The caller does not hold the lock.
func (pager) ConsiderPaging(t *runtime.DGMapType, header *maps.Map) {
	reason := whyToPage(t, header)
	if reason == "" {
		return
	}

	member.Lock()
	defer member.Unlock()
	member.Explain(func() string {
		name, _ := runtime.DGTypeName(&t.Type)
		return "the " + name + " in " + image.DescribeCaller() + " is paged: " + reason
	})
	beginPaging(t, header)
	lending.noteNews(header)
}

// whyToPage returns the reason to page a map of pointers, or "". The caller does not hold the lock.
func whyToPage(t *runtime.DGMapType, header *maps.Map) string {
	if member.WhyHomebound() != "" {
		return "" // the program may rely on addresses, which an eviction changes
	}

	inNamedVariable := isInNamedVariable(header)
	switch {
	case !inNamedVariable && header.Used() < leastPaged:
		return ""
	case !settings.side.mayPage(header):
		return ""
	case !canEncodeKey(t.Key) || !typeinfo.CanTravel(&t.Type):
		return ""
	case inNamedVariable || isNamedForPaging(typeinfo.QualifiedName(t.Elem.Elem())):
		return "the settings name it"
	case runtime.DGMemoryIsShort() && programChangesMap():
		return "memory is short"
	}
	return ""
}

func isInNamedVariable(header *maps.Map) bool {
	for _, v := range settings.variables {
		if *(**maps.Map)(v.Address) == header {
			return true
		}
	}
	return false
}

// programChangesMap reports whether the change under way is the program's, and not one of a map that
// the standard library keeps for itself. The caller does not hold the lock.
func programChangesMap() bool {
	member.Lock()
	defer member.Unlock()

	// The first frame outside the runtime is the code that changes the map.
	var pcs [16]uintptr
	for _, pc := range pcs[:runtime.Callers(2, pcs[:])] {
		if name := image.FrameAt(pc).Function; !stringslite.HasPrefix(name, "runtime.") && !stringslite.HasPrefix(name, "internal/") {
			return image.IsOfProgram(pc) || stringslite.HasPrefix(name, "reflect.")
		}
	}
	return false
}
