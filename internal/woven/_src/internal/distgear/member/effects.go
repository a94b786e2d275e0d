package member

// This file handles what goroutines of a member do to the world outside the program.

// Effect precedes such an effect. It returns once the hub knows that the goroutine must not run a second time,
// and releases the lock while it waits.
func Effect() {
	if !Tracked() {
		return
	}

	lock()
	if t := currentTask(); !t.site.repeats {
		if t.family.tether == "" {
			t.family.tether = "it has had an effect outside the program in " + describeCode(callerInProgram())
		}
		t.family.confirmExposure("")
	}
	unlock()
}

func (upperHalf) Effect() { Effect() }
