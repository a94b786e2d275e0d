package copies

// This file ends a copy whose shutdown is its own. runtime/distgear_shutdown.go holds the signal back meanwhile.
//
//  1. The copy stops accepting clients, and lets the HTTP requests finish that it has.
//  2. It ends the input of all clients. A handler of any protocol then answers what it has read, and unregisters its client.
//  3. It resets the connections that are still open, and waits for the workers that the clients have left.
//  4. The program gets the signal. At the first change of the state by its shutdown code, the copy retires: see
//     member/retirement.go.
//
// To give the program the signal at once would be simpler. But its first change would then come before its clients have
// their answers, and before their handlers have removed them from the state.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

const (
	// drainPoll is the time between two looks at the goroutines.
	drainPoll = 20 * millisecond

	// quietPatience is how long each step waits for goroutines that may have no work of a client at all.
	quietPatience = 1000 * millisecond
)

// Clients are the sockets of a copy. The caller of these functions does not hold the lock.
var Clients = struct{ StopAccepting, EndInput, HangUp func() }{func() {}, func() {}, func() {}}

// A shutdownState has the times of a copy's end. All are 0 while it serves.
type shutdownState struct {
	beganAt, drainEndsAt, graceEndsAt int64
	signal                            int // once the program has got it
}

var shutdown shutdownState

// watch begins the shutdown when a signal has come, and ends the copy when its grace is over.
func (s *shutdownState) watch(now int64) {
	if runtime.DGBeginDraining(now) {
		// The greater part of the grace is for the program's own shutdown.
		grace := int64(runtime.DGNumberSetting(protocol.EnvGrace)) * millisecond
		s.beganAt, s.drainEndsAt, s.graceEndsAt = now, now+grace*2/5, now+max(grace, quietPatience)
		go s.drain()
	}

	if s.signal != 0 && now > s.graceEndsAt {
		const exitBySignal = 128
		member.End(exitBySignal+s.signal, "distgear: this copy has not exited within its grace, and ends now; "+
			"if its shutdown needs longer, raise grace: in distgear.yaml\n")
	}
}

// drain runs on a goroutine of its own, which does not hold the lock.
func (s *shutdownState) drain() {
	Clients.StopAccepting()
	BeginDrain()
	s.await(func(a *runtime.DGActivity) (must, may int) {
		// A handler that waits may have given its request to a worker. Or it waits for news, which may never come.
		if a.Waiting > 0 {
			return a.Requests + a.Workers, a.Waiting + a.Newcomers + a.Others
		}
		return a.Requests + a.Earlier, a.Newcomers + a.Others // a call of another protocol may end with its connection
	})

	Clients.EndInput()
	s.await(func(a *runtime.DGActivity) (must, may int) { return a.Requests + a.Workers, a.Readers + a.Others })

	Clients.HangUp()
	last := s.await(func(a *runtime.DGActivity) (must, may int) { return a.Requests + a.Workers, a.Others })

	member.Lock()
	defer member.Unlock()
	if last.Requests+last.Workers > 0 && !runtime.DGIsHurried() {
		warnOnce("this copy stops waiting for work that it has accepted, such as that of a goroutine from " +
			image.Describe(last.StartOfWorker) + "; if that needs longer, raise grace: in distgear.yaml")
	}

	// A program without a handler dies of the signal.
	timers.leaveToHeir()
	answers.coverLateAdditions()
	answers.awaitConfirmation()
	s.graceEndsAt = max(s.graceEndsAt, runtime.DGNow()+quietPatience)
	s.signal = runtime.DGDeliverSignal(last.Requests+last.Workers+last.Stragglers == 0)
}

// await returns the activity once count finds no goroutine in it that must be waited for, or the time of the drain is over.
// For those that may have to be waited for, it has quietPatience.
func (s *shutdownState) await(count func(*runtime.DGActivity) (must, may int)) runtime.DGActivity {
	for began := runtime.DGNow(); ; {
		runtime.DGSleep(drainPoll)
		activity, now := runtime.DGSurveyActivity(s.beganAt), runtime.DGNow()
		must, may := count(&activity)

		isPatient := now < began+quietPatience
		if must == 0 && (may == 0 || !isPatient) || now > s.drainEndsAt && (may == 0 || !isPatient) || runtime.DGIsHurried() {
			return activity
		}
	}
}

// PausesAt reports whether a goroutine must wait before it receives from a channel. The other copies may fill a queue for
// ever, and a value that this copy took behind its drain could die with it.
func (*answerGate) PausesAt(channel *member.Object) bool {
	return !runtime.DGHasOneActive && shutdown.beganAt != 0 && shutdown.signal == 0 && ownSpine.byStart[channel.Address()] != nil
}

// Retired follows the Retire. The confirmation that it asks for is the last one.
func (g *answerGate) Retired(hasGivenUpChanges bool) {
	g.Changed()
	g.Committed()
	g.hasRetired = true

	warnOnce("this copy leaves the state to the others, because its shutdown code changes it in " + image.DescribeCaller() +
		"; if that change must be stored, set shutdown: shared in distgear.yaml")
	if hasGivenUpChanges {
		warnOnce("another goroutine was in the middle of a change just then, so the latest changes of this copy are not stored, as after a kill. No client has seen them")
	}
}

// WarnOfLateChange follows a change by a goroutine that is no shutdown code, and so may have been finishing accepted work.
func (*answerGate) WarnOfLateChange() {
	if pc := image.Caller(); !lite.Contains(lateChanges, pc) && len(lateChanges) < mostLateChanges {
		lateChanges = append(lateChanges, pc)
		warnOnce("a change in " + image.Describe(pc) + " is not stored, because this copy has left the state")
	}
}

const mostLateChanges = 3

// lateChanges has the places that were reported.
var lateChanges []uintptr
