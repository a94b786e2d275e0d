package member

// This file finds the locks that keep a copy from standing still, and describes them for the operator.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/typeinfo"
	"runtime"
)

// isInTheWay reports whether a token, which may be nil, is that of a shared lock which is held here and is not harmless.
func (s *stillnessState) isInTheWay(t *token) bool {
	if t == nil || t.lock == typeinfo.NoLock || t.own {
		return false
	}

	// The object comes last: there may be a million free locks, and each further look into memory takes as long again.
	writers, readers := t.admittedHolders()
	return writers+readers > 0 && !t.object.isFreed() && (len(s.harmless) == 0 || !s.isHarmless(t.nameOfLock()))
}

// findHeldLock returns such a token, or nil. While no goroutine runs, it misses none.
func (s *stillnessState) findHeldLock() *token {
	if t := table.wordTokens[s.heldLock].get(); s.isInTheWay(t) {
		return t
	}

	earlyLocks.makeTokens()

	// No survey runs, so the list has all tokens. It is faster than the map, since it has them in the order of their making.
	for _, t := range table.holdings.tokens {
		if s.isInTheWay(t) {
			s.heldLock = uintptr(t.word)
			return t
		}
	}
	return nil
}

// lockHeldBy returns such a token if a goroutine's note is of one, and is not stale.
func (s *stillnessState) lockHeldBy(user runtime.DGLockUser) *token {
	if t := table.wordTokens[user.Lock].get(); s.isInTheWay(t) && user.Holds(t.word, t.lock == typeinfo.RWMutex) {
		return t
	}
	return nil
}

// findHolder returns the oldest note of a lock that is in the way, among those of some age.
func (s *stillnessState) findHolder(age int64, wanted func(*token) bool) (oldest runtime.DGLockUser, held *token) {
	runtime.DGScanLockUsers(0, ^uintptr(0), uint32(age/runtime.DGLockTick), func(user runtime.DGLockUser) {
		if t := s.lockHeldBy(user); t != nil && !user.Waits && wanted(t) && (held == nil || user.Age() > oldest.Age()) {
			oldest, held = user, t
		}
	})
	return oldest, held
}

// findStuckLock precedes the first look. It spares the clients a wait for a lock that has been held for longer than the copy
// would wait. The clock of the notes is coarse, so the margin is generous.
func (s *stillnessState) findStuckLock() (obstacle protocol.Obstacle, isFound bool) {
	holder, t := s.findHolder(s.patience+10*runtime.DGLockTick, func(*token) bool { return true })
	if t == nil {
		return obstacle, false
	}
	return t.describeHolder(holder), true
}

// describeObstacle follows the last look.
func (l *goroutineLook) describeObstacle() protocol.Obstacle {
	if t := l.findHeldLock(); t != nil {
		if holder, held := l.findHolder(0, func(other *token) bool { return other == t }); held != nil {
			return t.describeHolder(holder)
		}
		return protocol.Obstacle{Name: t.nameOfLock(), Text: t.nameOfLock() + " stays locked"}
	}
	if l.busy.goroutine == 0 {
		return protocol.Obstacle{Text: "its goroutines have not come to rest in time"}
	}

	// The goroutine's outermost function stays the same from one command to the next.
	var name string
	for _, pc := range l.busy.pcs {
		if image.FirstInProgram([]uintptr{pc}) != 0 {
			name = image.FrameAt(pc).Function
		}
	}
	return protocol.Obstacle{Name: name, Text: l.busy.name() + " may be using the state without a lock, and does not block; " + l.busy.describe()}
}

func (t *token) describeHolder(holder runtime.DGLockUser) protocol.Obstacle {
	var seen sighting
	runtime.DGWithWorldStopped(func() { seen.take(holder) })

	text := seen.name() + " holds " + t.nameOfLock()
	if pc := image.FirstInProgram(holder.Callers()); pc != 0 {
		text += ", which it has locked in " + image.Describe(pc)
	}
	return protocol.Obstacle{Name: t.nameOfLock(), Text: text + "; " + seen.describe()}
}

func (s *sighting) name() string { return "goroutine " + lite.Decimal(int(s.goroutine)) }

func (s *sighting) describe() string {
	if pc := image.FirstInProgram(s.pcs[:]); pc != 0 {
		return "it is in " + image.Describe(pc) + ", " + s.doing
	}
	return "it is not in the program's own code (" + s.doing + ")"
}

// nameOfLock returns a name that is the same in all copies of a build, and for all values of a type.
func (t *token) nameOfLock() string {
	typ := t.object.layout.typ
	name, _ := runtime.DGTypeName(typ)
	if v := image.VariableAt(t.object.address); v != nil && v.HasName() {
		name = v.Name
	}

	for offset := uintptr(t.object.offsetOf(t.word)) % typ.Size(); typeinfo.LockKindOf(typ) == typeinfo.NoLock; {
		switch {
		case typ.Kind() == abi.Array:
			typ = typ.Elem()
			offset %= typ.Size()
		case typ.Kind() == abi.Struct && typeinfo.FieldAt(typ, offset) >= 0:
			f := typ.StructType().Fields[typeinfo.FieldAt(typ, offset)]
			name, typ, offset = name+"."+f.Name.Name(), f.Typ, offset-f.Offset
		default:
			return name
		}
	}
	return name
}
