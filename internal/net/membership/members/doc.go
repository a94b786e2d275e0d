// Package members decides, at the hub, who is a member. It is a pure state machine: operations go
// in, and effects come out.
//
//	m := members.New(members.Config{TTL: 3 * time.Second}, now)
//	member, effects, err := m.Join(now, members.Request{Name: "a", Life: 7})
//	effects = m.Tick(now) // a few times per TTL
//	version, all := m.Snapshot()
//
// A session holds its name until it ends. A node that asks for a taken name waits. It gets the name
// if the holder's session ends, and is refused at the holder's next beat (unless that beat arrives
// right after the request). So a node that restarts after a crash waits for its old session to
// expire, and a second node that has the same name by mistake is refused after one beat.
//
// # Guarantees
//
//   - Incarnations grow, also across restarts of the hub unless its clock is turned back.
//   - A name has at most one session that is alive or suspect.
//   - Silence makes a member lost only after a whole time-to-live. The time between two calls counts
//     as at most a quarter of it, so a hub that was paused does not blame the members.
//   - A joining member becomes alive only after its init event has succeeded, unless it resumes or
//     the event had no handler when it joined.
//   - Versions of the view have no gaps, and a view rebuilt from the changes equals Snapshot.
//
// # Failures
//
// Only the state in a Roster survives the process. FromRoster makes a machine that continues from
// it, and gives every session a whole time-to-live again. A hub without a roster learns the members
// from the nodes that resume (Request.Known). Init and loss events are raised at least once: again
// on another node if their handler is lost, and again by the next hub.
//
// # Files
//
//	members.go  members, requests, effects and their limits
//	machine.go  Machine: the decisions
//	roster.go   Roster: the state that the ledger replicates
package members
