package copies

// This file stores the context of an HTTP request or a gRPC call.
//
// A framework keeps its server and its streams among the values of such a context. Wherever the context is stored, the
// state gets a marker in place of each, and another copy finds nil there.
//
// While all copies serve, contexts have no closed form, because those in the program's data must pass their cancellation
// on. But the whole context of a request leads to that of its connection, which changes at each later request, and to the
// server's, which leads to all connections. So where only an heir will look, the state gets a cancelled context with the
// same values:
//
//   - in the closure of a duty
//   - in an http.Request, unless the types of the roots show that the program stores requests itself
//
// The copy's own memory keeps the true context. Anywhere else it is stored whole, and package context lets it act as
// cancelled once its copy has ended.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// EndedContextOf is set by package context. It takes a variable of the type Context, and returns a new one with the
// replacement, or nil unless the context is that of a request. It does not wait.
var EndedContextOf func(variable unsafe.Pointer, mayStore func(value any) bool) unsafe.Pointer

// LostValue is that marker. Package context sets it.
var LostValue any

// IsKeyOfCall reports whether a key of a context is one that only the connections and calls of a gRPC server have.
func IsKeyOfCall(key any) bool {
	t := abi.TypeOf(key)
	if t == nil || t.Kind() != abi.Struct || t.Size() != 0 {
		return false
	}
	name := typeinfo.QualifiedName(t)
	return name == "google.golang.org/grpc/internal/transport.connectionKey" || name == "google.golang.org/grpc.streamKey"
}

// holdsValueOfContext reports whether a part is the value of a context.WithValue.
func (p *part) holdsValueOfContext() bool {
	return p.parent != nil && p.Name == "val" && typeinfo.QualifiedName(p.parent.typ) == "context.valueCtx"
}

// replacePartOfFramework changes the words that are about to be stored for such a part.
func replacePartOfFramework(words *leafWords) {
	value := [2]unsafe.Pointer{words.pointer(0), words.pointer(1)}
	if l := judgeValueOfContext(*(*any)(unsafe.Pointer(&value))); l != nil && l.isPartOfFramework {
		*(*[2]uintptr)(words[:2]) = *(*[2]uintptr)(unsafe.Pointer(&LostValue))
	}
}

// inheritsWhileAllServe is constant from the join on.
func inheritsWhileAllServe() bool { return runtime.DGInherits && !runtime.DGHasOneActive }

// mayHoldContextForHeir reports whether a part is a context in a request or a closure, or a closure's pointer to one.
func (p *part) mayHoldContextForHeir() bool {
	if !inheritsWhileAllServe() || p.parent == nil {
		return false
	}

	isContext := func(t *abi.Type) bool { return t != nil && typeinfo.QualifiedName(t) == "context.Context" }
	if typeinfo.IsClosure(p.parent.typ) {
		return isContext(p.typ) || p.typ.Kind() == abi.Pointer && isContext(p.typ.Elem())
	}
	return isContext(p.typ) && typeinfo.QualifiedName(p.parent.typ) == "net/http.Request" && !rootsLeadTo(p.parent.typ)
}

// rootsLeadTo follows the shared fields outside the standard library.
func rootsLeadTo(wanted *abi.Type) bool {
	var pending []*abi.Type
	for _, r := range thisCopy.roots {
		pending = append(pending, r.typ)
	}

	for seen := map[*abi.Type]bool{nil: true}; len(pending) > 0; pending = pending[1:] {
		t := pending[0]
		if t == wanted {
			return true
		}
		if seen[t] || spineType(t).Origin == spine.Library {
			continue
		}

		seen[t], pending = true, append(pending, t.Key(), t.Elem())
		for i := 0; t.Kind() == abi.Struct && i < len(t.StructType().Fields); i++ {
			if !isOwnField(t, i) {
				pending = append(pending, t.StructType().Fields[i].Typ)
			}
		}
	}
	return false
}

// replaceContext changes the words that are about to be stored for such a part.
func (s *storer) replaceContext(p *part, words *leafWords) {
	if typeinfo.IsClosure(p.parent.typ) && (s.id == 0 || !isCodeOfDuty(*(*unsafe.Pointer)(heldObject(s.id).Address()))) {
		return
	}

	if p.typ.Kind() == abi.Interface {
		original := [2]unsafe.Pointer{words.pointer(0), words.pointer(1)}
		if s.replacement = EndedContextOf(unsafe.Pointer(&original), mayStoreValueOfContext); s.replacement != nil {
			*(*[2]uintptr)(words[:2]) = *(*[2]uintptr)(s.replacement)
		}
	} else if variable := words.pointer(0); variable != nil && objectAt(variable) == nil {
		if s.replacement = EndedContextOf(variable, mayStoreValueOfContext); s.replacement != nil {
			words[0] = uintptr(s.replacement)
		}
	}
}

// mayStoreValueOfContext refuses the routers and tracers of other modules, which lead to all of the server.
func mayStoreValueOfContext(value any) bool {
	l := judgeValueOfContext(value)
	return l == nil || !l.isMachinery && !l.isPartOfFramework
}

// judgeValueOfContext returns a layout with the verdicts on the type of a value, or nil if the value is always stored.
func judgeValueOfContext(value any) *layout {
	words := (*abi.EmptyInterface)(unsafe.Pointer(&value))
	t := words.Type
	if t != nil && t.Kind() == abi.Pointer {
		if _, isNamed := ownValues.byTarget[words.Data]; isNamed {
			return nil
		}
		t = t.Elem()
	}
	if t == nil || spineType(t).Origin != spine.Dependency {
		return nil
	}

	l := layoutOf(t)
	if !l.isJudged {
		// The interfaces of a peer hold only its addresses and certificates, and cleanup code often logs those.
		l.isMachinery = spineType(t).IsOwnByType() && typeinfo.QualifiedName(t) != "google.golang.org/grpc/peer.Peer"
		l.isJudged, l.isPartOfFramework = true, spineType(t).IsPartOfFramework()
	}
	return l
}

// IsOfEndedCopy reports whether a copy that has ended has made the object at p. The caller does not hold the lock.
func IsOfEndedCopy(p unsafe.Pointer) bool {
	member.Lock()
	defer member.Unlock()

	o := objectAt(p)
	return o != nil && member.HasEnded(protocol.Maker(o.ID()))
}

// NoteUseOfEndedContext reports a replacement that the program has reached while the request may go on. The caller does
// not hold the lock.
func NoteUseOfEndedContext(p unsafe.Pointer) {
	if member.OwnerIfElsewhere(p) != 0 && !IsOfEndedCopy(p) {
		WarnOfOtherCopys("request, whose context acts as if it were cancelled; store the context in a field of its own")
	}
}

// WarnOfLostValue follows the lookup of a value that was not stored. The caller does not hold the lock.
func WarnOfLostValue() {
	member.Lock()
	warnOnce(image.DescribeCaller() + " finds nil in the context of another copy's request, where that copy had a server, router or " +
		"the like; read what the inherited work needs into a variable beforehand")
	member.Unlock()
}

// isCodeOfDuty reports whether the build's marks have named a function. Only their names have a kind behind a dot and
// before a hyphen.
func isCodeOfDuty(code unsafe.Pointer) bool {
	name, _, _ := stringslite.Cut(lite.AfterLastSlash(symbols.functionOf[code]), "(")
	for _, kind := range [...]string{".defer-", ".after-", ".from-", ".timer-", ".go-"} {
		if stringslite.Index(name, kind) >= 0 {
			return true
		}
	}
	return false
}
