package member

// This file lets placement count a child process as work of the goroutine that has started it, and as a busy
// processor. That is right only for a command that would run in any process to which the goroutine travels.

import "runtime"

// runningChildren is the number of such commands in this process.
var runningChildren int

func childrenFillProcessors() bool { return runningChildren >= runtime.DGProcessors() }

// childTime is a part of a task.
type childTime struct {
	running int
	beganAt int64 // the sum of the times at which those have begun
	ended   int64 // the CPU time of the others
}

// work takes a running child to compute all the time. The kernel tells the truth only when the child ends.
func (c *childTime) work() int64 {
	if c.running == 0 {
		return c.ended
	}
	return c.ended + runtime.DGWorkIn(int64(c.running)*runtime.DGNow()-c.beganAt)
}

// A Child is a running command that counts as work. The zero value counts nothing.
type Child struct {
	task    *task // nil if the goroutine is not watched
	beganAt int64
}

// BeginChild follows the start of a command in this process. The caller does not hold the lock.
func BeginChild() Child {
	if runtime.DGProcess == 0 || runtime.DGIsCopy {
		return Child{}
	}
	lock()
	defer unlock()

	c := Child{currentTask(), runtime.DGNow()}
	runningChildren++
	if c.task != nil {
		c.task.children.running++
		c.task.children.beganAt += c.beganAt
	}
	return c
}

// End follows the end of the command, which has used some CPU time. Any goroutine of the same process may call it,
// once, without the lock.
func (c Child) End(cpu int64) {
	if c.beganAt == 0 {
		return
	}
	lock()
	defer unlock()

	runningChildren--
	if c.task != nil {
		time := &c.task.children
		time.running, time.beganAt, time.ended = time.running-1, time.beganAt-c.beganAt, time.ended+cpu
	}
	restartVacancy()
	runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
}
