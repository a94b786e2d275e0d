package member

// This file lets members use the HTTP transports and the pools of database/sql that work at home.
//
// Such a client is a shared object, but only home has its private fields: its connections and their goroutines are never
// shared, and no search walks them. A member's request or statement is a call to home, which happens exactly once
// whenever the member is lost. An open body, transaction or result set stays at home too, so the goroutine's successor
// finds it as it was left. Packages net/http and database/sql make the calls.
//
// A database in a local folder is the exception. The member that has opened it takes the place of home.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"internal/distgear/resources"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// clientUse is a part of a site. Its flags are never cleared.
type clientUse struct {
	usesClient bool // its goroutines lead to a client, their code names one, or one of them has used one
	callsHome  bool // one of its goroutines in this member has used a client of home

	// mustSurvive is set if its goroutines have led to a client, a timer or a descriptor at home: see recoverable.go.
	mustSurvive    bool
	checkpointDebt placement.CheckpointDebt // of those in this member
}

func (u *clientUse) encode(w *protocol.Writer) {
	w.Bool(u.usesClient)
	w.Bool(u.mustSurvive)
}

func (u *clientUse) decode(r *protocol.Reader) {
	u.usesClient = r.Bool() || u.usesClient
	u.mustSurvive = r.Bool() || u.mustSurvive
}

// isClient reports whether only home has the private fields of a type. Each copy of a server is its own home.
func isClient(name string) bool { return !runtime.DGIsCopy && resources.OfType(name).Client }

// isFieldOfHome reports whether a field of a client stays at home. Its settings are exported, and are shared.
func isFieldOfHome(t *abi.Type, field int) bool {
	name := t.StructType().Fields[field].Name

	// The pool of HTTP/2 calls its transport t. With that field, any process can take its copy for an empty pool.
	return !name.IsExported() && name.Name() != "t" && !stringslite.HasPrefix(name.Name(), "dgShared")
}

// noteLayout follows a search's arrival at an object.
func (s *anchorSearch) noteLayout(l *layout) {
	if l.hasClient && !s.weighing {
		s.site.usesClient = true
		s.waiveAnchor()
	}
}

// namesClient reports whether a function of the standard library makes requests or statements.
func namesClient(entry uintptr) bool {
	name := runtime.FuncForPC(entry).Name()
	for _, prefix := range [...]string{"net/http.(*Client).", "net/http.(*Transport).", "net/http.Get", "net/http.Head", "net/http.Post", "database/sql.(*"} {
		if stringslite.HasPrefix(name, prefix) && !stringslite.HasPrefix(name, "net/http.Header") {
			return true
		}
	}
	return false
}

// isInDriver reports whether package sql has called the running code. Its driver runs at home wherever the goroutine is.
func isInDriver() bool {
	var callers [64]uintptr
	for _, pc := range callers[:runtime.Callers(2, callers[:])] {
		if stringslite.HasPrefix(image.FrameAt(pc).Function, "database/sql.") {
			return true
		}
	}
	return false
}

// IsHome reports whether this process is the home of a run.
func IsHome() bool { return atHome }

// CountUseOfClient precedes a request or statement at home, which a member could make only by a call. The caller does
// not hold the lock.
func CountUseOfClient(mayBeCancelled bool) {
	t := currentTask()
	if t == nil || t.Probe == nil {
		return
	}

	if !t.site.usesClient {
		lock()
		t.site.usesClient = true
		unlock()
	}
	runtime.DGCountCalls(nil, placement.CallsOfClient(mayBeCancelled), 0)
}

// CallHome runs f at home, and waits for it. The caller does not hold the lock, and may be at home afterwards.
func CallHome(what string, f func()) {
	if runtime.DGInMember() {
		lock()
		if t := currentTask(); t != nil && t.site.pc != 0 {
			t.site.callsHome = true
		}
		unlock()

		Call(protocol.Home, what, f)
	} else {
		f()
	}
}

const usedOwnDatabase = "used a database in a local directory"

// BeforeOwnDatabase precedes a member's opening of a database in a local folder. The caller does not hold the lock, and
// may be at home afterwards.
func BeforeOwnDatabase() {
	BeforeObstacle(usedOwnDatabase)

	// A driver in C would send the goroutine home, and by then it could not go.
	withFamily(func(t *task, _ *family) {
		if runtime.DGUsesC && !anywhere.isSet() && t.takesBackFiles() {
			t.site.keepAtHome("it uses a database in a local directory, whose driver may need C")
			t.startAgainIn(protocol.Home)
		}
	})
	LastingEffect(usedOwnDatabase)
}

// PlaceOfDatabase precedes the use of an object of package sql. It returns the process that has the object's private
// fields, or 0 for this one. The caller does not hold the lock.
func PlaceOfDatabase(p unsafe.Pointer) uint32 {
	if !HasLocalFolders && !(atHome && runtime.DGIsShared(p) && runtime.DGSetting(protocol.EnvLocal) != "") {
		return HomeIfElsewhere()
	}

	place := OwnerIfElsewhere(p)
	if place == 0 {
		LastingEffect(usedOwnDatabase) // a checkpoint would lack those fields
	}
	return place
}

// StartAtHome runs f at home, and does not wait for it. The caller is a goroutine of a member, and does not hold the lock.
func StartAtHome(f func()) { startAtHome(f) }

// Repeats reports whether the caller is a goroutine of a member, and the setting repeat lists it.
func Repeats() (repeats bool) {
	withFamily(func(t *task, _ *family) { repeats = t.repeats() })
	return repeats
}

// LeadsToOwnFile reports whether an object leads to an ordinary file that only this process has, and to no anchor.
func LeadsToOwnFile(p unsafe.Pointer) bool {
	lock()
	defer unlock()

	search := searchForSurvival(new(site), true)
	search.follow(p)
	search.visitPending()
	return search.sawFile && search.anchor == ""
}

// listeningPorts has the TCP ports on which goroutines of this member listen.
var listeningPorts []int

// NoteListener follows the opening of a TCP listener, or precedes its closing.
func NoteListener(port int, isOpen bool) {
	if !runtime.DGInMember() {
		return
	}

	lock()
	if isOpen {
		listeningPorts = append(listeningPorts, port)
	} else {
		listeningPorts = lite.Without(listeningPorts, port)
	}
	unlock()
}

// ListensOn reports whether a goroutine of this member listens on a TCP port.
func ListensOn(port int) bool {
	lock()
	defer unlock()
	return lite.Contains(listeningPorts, port)
}
