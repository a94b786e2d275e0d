package member

// This file has the role of a member: a process of a run that runs the goroutines which it is sent. Its output, its
// explanations and its reasons to end the program all go to home.

import (
	"internal/distgear/protocol"
	"runtime"
)

type memberRole struct{ partOfRun }

// configure leaves the settings to the greeting, which has those of home.
func (memberRole) configure() {
	inMember = true
	runtime.DGLeavesOnSIGTERM.Store(true)
	reserveDescriptors(firstDescriptorTable)
}

func (r memberRole) handle(m protocol.Message) {
	switch m.Kind {
	case protocol.Greeting:
		applyGreeting(m.Body)
	case protocol.Joined:
		moves.welcome(m.Process)
	case protocol.Start:
		for i := range m.Starts {
			AddNews()
			admit(&m.Starts[i], (*task).arriveInMember)
		}
	case protocol.Left:
		noteLeft(m.Process)
		if survival.enabled {
			reportSettlement(m.Process)
		}
	case protocol.Leave:
		beginLeaving()
	case protocol.End:
		runtime.DGExit(0) // the program's exit code is home's
	default:
		r.partOfRun.handle(&m)
	}
}

func (memberRole) serve(m moment, onLink bool) {
	collection.advance(m.now)

	// Goroutines, offers and tokens leave in the commit, so they are chosen before it.
	if onLink {
		m.someIdle, m.allIdle = runtime.DGIdle()
		placeWaitingTasks(&m)
		if leaving {
			setResting(false) // the member cannot leave before its goroutines have gone on
		}
		balance(m)
		if survival.enabled {
			reviewPause(m.now)
			losses.acquitSuspects()
		}
		untracked.reviewFinalizers(m.now)
	}
	channels.makeOffers(m)
	tokens.releaseDue(m)

	// Reports travel with the commit if there is one.
	commits := commitIsDue(m)
	if !commits {
		reportWork(m.now, false)
	}
	activity.sendIfDue(m.now, commits)
	if commits {
		commit()
	}
	loads.sendIfDue(m.now)
	reportReceived()

	tokens.request()
	if onLink {
		announceIdleness(m)
		occupants.review(m.now)
		twins.dropUnused(m.now)
		leaveIfPossible()
	}
}

func (memberRole) check() { checkPaging() }

// exit has the hub end the program. The program's exit code is home's, so the member has none to report.
func (memberRole) exit(code int, text string) {
	commitOutputOnly()
	send(&protocol.Message{Kind: protocol.End, Count: uint64(code), Body: []byte(text)})
	write()
	runtime.DGExit(0)
}

// crash sends the member's last output. The launcher sees its end, and passes on the text of the panic.
func (memberRole) crash() {
	reportLastWork()
	commitOutputOnly()
	write()
}

// explain writes its note by hand, because another may be open.
func (memberRole) explain(line string) {
	body := protocol.Writer{ofExplanation}
	body.Text(line)
	draft.output.Note(protocol.Note{To: protocol.Home, Body: body})
	wake(protocol.Home)
	commitWhenIdle(eventually)
}

func (memberRole) trace(line string) { encodeOutput(errorStream, []byte(line)) }

func (memberRole) adviceOnMisplaced(t *task) string {
	if t == nil {
		return adviceOnMaker
	}
	return "keep this goroutine at home, with -home " + t.site.place
}
