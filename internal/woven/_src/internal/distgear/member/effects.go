package member

// This file follows what goroutines do outside the program, and what they hold there.
//
// An effect exposes its family until the next checkpoint. Three things keep that checkpoint from being taken:
// an effect that is under way, a resource that no other process could take over, and a tether. The setting
// repeat waives exposure, but none of the three: a descriptor means nothing in another process.

import (
	"internal/distgear/image"
	"internal/distgear/placement"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// FollowsEffects is set in a member of a program that takes checkpoints, before it runs any goroutine. Any other
// member only needs each family's first effect.
var FollowsEffects bool

// A resource is a descriptor, child process or mapped file of this process.
type resource struct {
	what string // such as "a socket"; for a file, with its path

	// wrapper is the address of the descriptor's poll.FD, or 0. A pointer would keep the finalizer from running.
	// The address is valid until the descriptor is closed.
	wrapper uintptr

	isPinned bool // the program has the descriptor's number, or a lock on it
}

// familyOutside is the part of a family that this file keeps.
type familyOutside struct {
	held     map[int]*resource // what it has made or used; an entry counts while openResources has the same
	underWay int               // calls of BeginEffect without their EndEffect
	rawCalls atomic.Int32      // system calls that may have left something in this process

	created []uint64 // the files that home has created tentatively since its record: see creations.go

	// changesForPause is set if a pause has made it change a file by itself. The pause may be over by the time of the
	// change, and is the reason for the exposure all the same.
	changesForPause bool

	hasConfirmed bool // it has waited for the hub before, which it would do only once without checkpoints
}

// openResources has these keys: a descriptor, the negative ID of a child process, and the address of a mapping.
var openResources = map[int]*resource{}

// withFamily runs f under the lock, if the caller is code of the program and has a family.
func withFamily(f func(*task, *family)) {
	if Tracked() {
		lock()
		t := currentTask()
		f(t, t.family)
		unlock()
	}
}

// announceEffect is withFamily before a deed that may reveal what the caller has written to files. A mere question must
// not wait for those writes, since the end of their burst would expose the family.
func announceEffect(f func(*task, *family)) {
	withFamily(func(t *task, caller *family) {
		if MayLackWrites.Load() {
			awaitWrites(true)
		}
		f(t, caller)
	})
}

// Effect precedes what a goroutine does outside the program, with no synchronisation in between. The deed
// continues "it has". Effect returns once the hub knows that the goroutine must not go on from an earlier point.
func Effect(deed string) {
	finalizerEffect(deed)
	announceEffect(func(t *task, _ *family) { t.exposeUnlessRepeated(deed) })
}

// FileEffect is Effect for a change of home's files, which the setting repeat does not waive. A member that is
// cut off may run on, and would overwrite what its goroutine has since written elsewhere.
func FileEffect(deed string) {
	untrackedFileEffect(deed)
	announceEffect(func(_ *task, f *family) { f.exposeAtHub(deed) })
}

// BeginEffect is Effect for a function that may synchronise first, or that leaves the effect to a goroutine of the
// standard library. The family takes no checkpoint until EndEffect.
func BeginEffect(deed string) {
	finalizerEffect(deed)
	announceEffect(func(t *task, f *family) {
		f.underWay++
		t.exposeUnlessRepeated(deed)
	})
}

// EndEffect ends what BeginEffect has begun.
func EndEffect() {
	withFamily(func(_ *task, f *family) { f.underWay-- })
}

// LastingEffect is Effect for a deed whose consequences are not followed. The family takes no more checkpoints.
func LastingEffect(deed string) {
	finalizerEffect(deed)
	announceEffect(func(t *task, f *family) {
		f.avoidDeed(deed)
		if f.tether == "" {
			f.tether = describeDeed(deed)
		}
		t.exposeUnlessRepeated(deed)
	})
}

// Effect precedes a raw system call of the program, whose number is not known yet.
func (upperHalf) Effect() {
	const deed = "made a raw system call"
	finalizerEffect(deed)
	announceEffect(func(t *task, f *family) {
		t.exposeUnlessRepeated(deed)

		// A wrapper with the signature of syscall.Syscall announces one call twice.
		if FollowsEffects && !t.AtRawCall && f.rawCalls.Load() < 1<<30 {
			f.rawCalls.Add(1)
			t.AtRawCall, t.RawCalls = true, &f.rawCalls
		}
	})
}

func describeDeed(deed string) string {
	return "it has " + deed + " in " + image.DescribeCaller()
}

// repeats reports whether the setting lists the goroutine, or the first of its family.
func (t *task) repeats() bool {
	first := t.family.last.site
	return t.site.repeats || first != nil && first.repeats
}

// exposeUnlessRepeated may release the lock.
func (t *task) exposeUnlessRepeated(deed string) {
	if !t.repeats() {
		t.family.exposeAtHub(deed)
	}
}

// exposeAtHub releases the lock while it waits for the hub.
func (f *family) exposeAtHub(deed string) {
	f.avoidDeed(deed)
	endBurst()
	if f.confirmed {
		return
	}
	if runtime.DGCheckpoints && f.hasConfirmed {
		charge(placement.ConfirmationCost)
	}
	f.hasConfirmed = true
	f.confirmExposure(describeDeed(deed))
}

// withResource runs f under the lock, if this process follows a resource by that key.
func withResource(key int, f func(*resource)) {
	if FollowsEffects && runtime.DGInMember() {
		lock()
		if r := openResources[key]; r != nil {
			f(r)
		}
		unlock()
	}
}

// Acquired follows the making of a resource.
func Acquired(key int, what string) {
	if FollowsEffects && runtime.DGInMember() {
		lock()
		openResources[key] = &resource{what: what}
		hold(key)
		unlock()
	}
}

// hold gives a resource to the caller's family, beside any others that hold it.
func hold(key int) {
	t, r := currentTask(), openResources[key]
	if t == nil || t.family.held[key] == r {
		return
	}

	if t.family.held == nil {
		t.family.held = map[int]*resource{}
	}
	t.family.held[key] = r
}

// holdWrapped follows the sharing of an object that begins with a poll.FD, which the caller may never have used.
func holdWrapped(wrapper unsafe.Pointer) {
	for key, r := range openResources {
		if r.wrapper == uintptr(wrapper) {
			hold(key)
		}
	}
}

// Released precedes the end of a resource, after which the kernel may give out its key again.
func Released(key int) {
	withResource(key, func(*resource) {
		delete(openResources, key)
		if t := currentTask(); t != nil {
			delete(t.family.held, key)
		}
	})
}

// Wrapped notes the poll.FD of a descriptor. From then on an image shows whether its goroutine still needs the
// descriptor.
func Wrapped(descriptor int, wrapper unsafe.Pointer) {
	withResource(descriptor, func(r *resource) { r.wrapper = uintptr(wrapper) })
}

// Pin keeps the caller's family from taking checkpoints until a descriptor is closed.
func Pin(descriptor int) {
	withResource(descriptor, func(r *resource) {
		r.isPinned = true
		hold(descriptor)
	})
}

// UseDescriptor is Effect for a descriptor of this process, which any goroutine may have opened.
func UseDescriptor(descriptor int) {
	finalizerEffect("used a file or socket")
	announceEffect(func(t *task, f *family) {
		r := openResources[descriptor]
		if r == nil {
			r = &resource{what: "a file or socket"}
			openResources[descriptor] = r
		}
		hold(descriptor)

		if !f.confirmed && !t.repeats() && r.what != "the file /dev/null" {
			f.exposeAtHub("used " + r.what)
		}
	})
}

// refusal returns why the family can take no checkpoint whatever its image holds, or "".
func (f *familyOutside) refusal() string {
	if f.rawCalls.Load() > 0 {
		return "it has made a raw system call that may tie it to its process"
	}
	if f.underWay > 0 {
		return "it synchronises while it uses a socket"
	}

	for key, r := range f.held {
		switch {
		case openResources[key] != r:
			delete(f.held, key)
		case r.isPinned:
			return "it holds the descriptor of " + r.what
		case r.wrapper == 0:
			return "it holds " + r.what
		case runtime.DGIsShared(image.Pointer(uint64(r.wrapper))):
			return "it shares " + r.what + ", which is open in its process"
		}
	}
	return ""
}
