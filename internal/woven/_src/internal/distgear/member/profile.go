package member

// This file makes home's CPU profile one of the whole program.
//
// Home tells each member the rate, and at the end the rate 0. A member runs Go's profiler meanwhile, and
// sends its samples to home, which counts them. All processes have their code at the same addresses, so
// home can name the functions. Only package pprof knows what a sample means.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// ReadSamples is set by package pprof. It waits for the next samples of this process, and reports
// whether they are the last of the profile.
var ReadSamples func() (samples Samples, last bool)

// Samples says how often each sample was taken.
type Samples map[string]uint64

// A MemberProfile is what one member has contributed to a profile.
type MemberProfile struct {
	Process string // as messages name it
	Samples Samples
}

// A profileAtHome collects the members' samples. Package pprof lets a profile begin only after the one before has
// ended. Each process in sampling is in members, and complete is nil if sampling is empty.
type profileAtHome struct {
	rate     int // in samples a second; 0 unless new members are to take part
	members  map[uint32]MemberProfile
	sampling []uint32 // the members whose last samples have not come
	complete *uint32  // a semaphore, while FinishProfile waits
}

// A samplerState is a member's part in a profile. At most one goroutine of the sampler runs.
type samplerState struct {
	running bool // its goroutine has not sent the last samples
	stopped bool // Go's profiler was turned off for that goroutine
}

var (
	profile profileAtHome
	sampler samplerState
)

// StartProfile follows the start of home's profiler, and starts those of the members.
func StartProfile() {
	lock()
	defer unlock()

	profile.rate, profile.members = runtime.DGProfileRate(), map[uint32]MemberProfile{}
	for _, process := range peers.ready {
		includeInProfile(process)
	}
}

// includeInProfile lets a member take part in the profile, if there is one.
func includeInProfile(process uint32) {
	if profile.rate == 0 {
		return
	}
	profile.members[process] = MemberProfile{describeProcess(process), Samples{}}
	profile.sampling = append(profile.sampling, process)
	sendProfileRate(process)
}

func sendProfileRate(to uint32) {
	w := protocol.Writer{noticeProfileRate}
	w.Uint(uint64(profile.rate))
	sendNotice(to, w)
}

// FinishProfile stops the members' profilers, and returns their samples. It releases the lock until each
// member has sent its last ones or is gone. A time limit would make the profile depend on the network.
func FinishProfile() (members []MemberProfile) {
	lock()
	defer unlock()

	profile.rate = 0
	for _, process := range profile.sampling {
		sendProfileRate(process)
	}
	if len(profile.sampling) > 0 {
		profile.complete = new(uint32)
		park(profile.complete)
	}

	for _, m := range profile.members {
		members = append(members, m)
	}
	profile.members = nil
	return members
}

// ThisProcess names this process as messages do.
func ThisProcess() string {
	lock()
	defer unlock()
	return describeProcess(self)
}

// takeSamples reads what sendSamples has sent.
func takeSamples(from uint32, r *protocol.Reader) {
	samples, last := profile.members[from].Samples, r.Bool()
	for len(r.Rest) > 0 && !r.Failed {
		sample := r.Text()
		samples[sample] += r.Uint()
	}
	if last {
		stopAwaitingSamples(from)
	}
}

// dropFromProfile follows the end of a member. One that has left in good order has sent all its samples.
func dropFromProfile(process uint32) {
	if lite.Contains(profile.sampling, process) {
		runtime.DGWriteMessage([]byte("distgear: the CPU profile lacks samples of " + profile.members[process].Process + ", which is gone\n"))
		stopAwaitingSamples(process)
	}
}

func stopAwaitingSamples(process uint32) {
	profile.sampling = lite.Without(profile.sampling, process)
	if len(profile.sampling) == 0 && profile.complete != nil {
		runtime.DGUnpark(profile.complete)
		profile.complete = nil
	}
}

// followProfileRate starts or stops a member's profiler. Home sends no new rate before it has the
// last samples.
func followProfileRate(rate int) {
	if rate == 0 {
		stopSampler()
		return
	}

	runtime.DGRestartProfiler(rate)
	sampler.running, sampler.stopped = true, false
	go sendSamples()
}

// stopSampler makes the sampler send its last samples, if it runs.
func stopSampler() {
	if sampler.running && !sampler.stopped {
		sampler.stopped = true
		runtime.SetCPUProfileRate(0)
	}
}

// sendSamples is the goroutine of the sampler. It does not hold the lock while it waits.
func sendSamples() {
	for last := false; !last; {
		var samples Samples
		samples, last = ReadSamples()

		w := protocol.Writer{noticeSamples}
		w.Bool(last)
		for sample, count := range samples {
			w.Text(sample)
			w.Uint(count)
		}

		lock()
		sendNotice(protocol.Home, w)
		sampler.running = !last
		unlock()
	}
}
