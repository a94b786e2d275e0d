package copies

// This file reports the cases in which a copy cannot keep a promise about its death or its end. Each report comes when the
// risk first arises, so a test without any fault shows it too.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/resources"
	"internal/distgear/typeinfo"
	"runtime"
)

// WarnOfSplitTurn implements member.Guard.
func (*answerGate) WarnOfSplitTurn(place string) {
	warnOnce(place + " has changed the state without a lock in the roots, and waits for a goroutine that is blocked. Its changes are stored in two parts, " +
		"so a death of this copy in between leaves only the first; take that lock before the first change, or after the last")
}

// WarnOfLoneValue implements member.Guard.
func (*answerGate) WarnOfLoneValue(place string) {
	warnOnce(place + " has taken a value from a shared queue, and waits or works for long before it changes the state. If this copy dies meanwhile, " +
		"the value is lost; to keep it, first note in the state that the work has begun")
}

// WarnOfGhost precedes the removal of an entry that the goroutine has added in an earlier step. The caller holds the lock.
func (copyHalf) WarnOfGhost() {
	if !hasWarnedOfGhost && !acceptsAny("ghost-entries") && !acceptsAny("deferred-removal") {
		warnOnce(image.DescribeCaller() + " removes an entry that its goroutine has added to the state in the same request. If this copy dies in between, " +
			"the entry stays forever; defer the removal, and list it in inherit: in distgear.yaml")
	}
	hasWarnedOfGhost = true
}

// warnOfChangeAtHangUp follows a step that has changed the state.
func warnOfChangeAtHangUp() {
	if hasWarnedOfGhost || !runtime.DGStepWasForHangUp() || onlySynchronises(readCallers()) {
		return
	}

	hasWarnedOfGhost = true
	if !acceptsAny("ghost-entries") && !acceptsAny("deferred-removal") {
		warnOnce(image.DescribeCaller() + " changes the state because a client has hung up. If this copy dies, that never happens for its clients, " +
			"so their entries stay forever; defer the change in a goroutine of the connection, and list it in inherit: in distgear.yaml")
	}
}

// WarnOfCutInput precedes the return of an EOF that a drain has caused, if the client's last data had no response. The caller
// does not hold the lock.
func WarnOfCutInput() {
	member.Lock()
	defer member.Unlock()

	for _, pc := range readCallers() {
		function := image.FrameAt(pc).Function
		pkg := image.PackageOf(function)

		// HTTP and WebSockets mark the end of each message, so their readers notice a cut.
		if function == "net/http.(*body).Read" || resources.ReadsWebSockets(pkg) {
			return
		}

		// So does a framework's own loop. But a framework may also wrap a connection that the program reads.
		if image.FirstInProgram([]uintptr{pc}) != 0 && !resources.IsFramework(pkg) {
			warnOnce(image.Describe(pc) + " reads io.EOF because this copy shuts down, and its client may not have finished sending. " +
				"If io.EOF ends a message there, a part looks like the whole; give messages a length or a terminator, and check it")
			return
		}
	}
}

// WarnOfLostCallback follows a callback that has changed the state at the end of a connection, and that no heir would call.
// The caller does not hold the lock.
func WarnOfLostCallback(callback, remedy string) {
	member.Lock()
	defer member.Unlock()

	if !acceptsAny("ghost-entries") {
		warnOnce(callback + " changes the state when a connection ends. If this copy dies, that never happens for its connections; " + remedy)
	}
}

// NameOfHandler returns the name of a callback's type, or "" if that is a framework's or the process is no copy.
func NameOfHandler(handler any) string {
	t := abi.TypeOf(handler)
	if t == nil || !runtime.DGIsCopy {
		return ""
	}
	if t.Kind() == abi.Pointer {
		t = t.Elem()
	}

	if _, pkg := runtime.DGTypeName(t); resources.IsFramework(pkg) {
		return ""
	}
	if name := typeinfo.QualifiedName(t); name != "" {
		return name
	}
	return "without a name"
}

// WarnOfMissingHandler follows an heir's search for a stats handler of gRPC. The caller does not hold the lock.
func WarnOfMissingHandler(name string) {
	member.Lock()
	defer member.Unlock()
	warnOnce("this copy has not installed the stats handler " + name + ", so that misses the end of a connection of an ended copy, " +
		"and what it has stored for the connection stays; install it before the server accepts clients, and keep the name of its type")
}

// WarnOfChangeInFramework precedes a change of a framework's container after the join. The caller does not hold the lock.
func WarnOfChangeInFramework(container string) {
	member.Lock()
	defer member.Unlock()

	warnOnce(container + " changes while this copy serves. Each copy has its own, so the others never see the change, and it ends with this copy; " +
		"keep such values in a root")
}

// warnOfBackgroundChange follows a step that has changed the state.
func warnOfBackgroundChange() {
	if hasWarnedOfBackground || !runtime.DGOutlivesRequest() {
		return
	}

	hasWarnedOfBackground = true
	if !acceptsAny("lost-goroutine") && !acceptsAny("lost-timer") {
		warnOnce(image.Describe(runtime.DGCurrentHolder().Start()) + " changes the state in the background, after the response to its request was sent. " +
			"If this copy dies first, that change never happens; if clients depend on it, note the work in the state before the response, and retry what stays unfinished")
	}
}

// These limit some reports to their first place, since to find a place would cost time in each request.
var hasWarnedOfGhost, hasWarnedOfBackground bool

// warnOfOpenExchanges follows the freeze of a standby.
func warnOfOpenExchanges() {
	runtime.DGEachOpenExchange(func(pc uintptr, isTransaction bool) {
		if isTransaction {
			warnOnce("start-up has left a transaction of database/sql open. A standby keeps its locks until it takes over; end it before the server accepts clients")
			return
		}

		reader := "the main goroutine"
		if image.IsOfProgram(pc) {
			reader = "a goroutine from " + image.Describe(pc)
		}
		warnOnce(reader + " reads from a connection that start-up has dialled. A standby keeps that open and reads nothing until it takes over, " +
			"so if it is a subscription that the copies share, some messages wait or are lost; subscribe only after the copy has joined the others")
	})
}

// warnOfEndWithoutSignal precedes a successful exit.
func (c *copyState) warnOfEndWithoutSignal() {
	if runtime.DGOwnsShutdown && c.accepts.Load() && c.joining && !runtime.DGIsDraining() {
		warnOnce("this copy ends without SIGTERM or SIGINT, so shutdown: own does not apply, and what its shutdown code has changed in the state holds for all copies")
	}
}

// A groupWait is the wait of a goroutine at a shared wait group that another copy has made.
type groupWait struct {
	maker uint32
	pc    uintptr
	since int64 // when both the wait had begun and the maker had ended; 0 before that
}

// groupWaits has the waits that were not reported yet, by runtime.DGGoroutineNumber.
var groupWaits = map[uint32]*groupWait{}

// AwaitsGroup implements member.Guard.
func (*answerGate) AwaitsGroup(group *member.Object) {
	if group == nil {
		delete(groupWaits, runtime.DGGoroutineNumber())
	} else if !runtime.DGMayIdle() {
		groupWaits[runtime.DGGoroutineNumber()] = &groupWait{maker: protocol.Maker(group.ID()), pc: image.Caller()}
	}
}

// watchGroupWaits explains a hang at the wait group of a copy that has ended.
func watchGroupWaits(now int64) {
	const hangsAfter = 5000 * millisecond
	for goroutine, w := range groupWaits {
		if w.since == 0 && member.HasEnded(w.maker) {
			w.since = now
		}
		if w.since != 0 && now > w.since+hangsAfter {
			delete(groupWaits, goroutine)
			warnOnce(image.Describe(w.pc) + " has waited 5 s at a wait group of a copy that has ended, and hangs if only that copy would have called Done" + adviceForHangs)
		}
	}
}
