// Package membership is a node's side of its session with the hub: joining, beats, the lease, the
// hub's time, the view of the members, and the choice of a node for a command. The hub's side is
// package members.
//
//	s, err := membership.Open(ctx, membership.Config{Name: "a", Endpoint: e, Conn: c, Prefix: "dg.default"})
//	if s.Valid(time.Now()) { … }
//	for _, m := range s.View().Handling("deploy") { … }
//	err = s.Leave(ctx)
//	s.Close()
//
// A dedicated goroutine sends the beats and gets their answers straight from the connection, so
// the commands that a node runs cannot hold them up.
//
// # Guarantees
//
// The lease ends before the hub may give the node's work to another node: it counts from when the
// last confirmed beat was sent, less a margin. OnLapse and OnRenew alternate. OnChange receives
// every change of a member, in order, after View shows it. If it has received the start of a
// session it also receives the end, unless Close comes first.
//
// # Failures
//
// While no hub answers, a session retries for ever. It continues if another hub takes over, or if
// the hub restarts with its ledger. If the hub has ended the session or lost its ledger, the node
// joins again with a new incarnation, and without an init event if its lease has not lapsed.
// Members that do not join a new ledger within a time-to-live are lost. A node that is refused
// after it was once admitted asks again every time-to-live.
//
// # Files
//
//	session.go   Session: the API and the state that its goroutines share
//	protocol.go  the messages between node and hub
//	beat.go      joins, beats and the lease
//	clock.go     the estimate of the hub's time
//	update.go    the compact form of changes
//	loads.go     which loads of other members a node asks for
//	view.go      View: an immutable snapshot of the members
//	follower.go  keeps the view up to date
//	mailbox.go   the queue between the session's goroutines
//	watchers.go  queues of changes for watchers of the view
//	place.go     targets, and the rules for choosing among members
//	placer.go    Placer: applies those rules to this node and its view
//	rivals.go    the members that may have a run of an event
//	ask.go       read-only requests to the hub
//	farewell.go  waits until the other nodes know that this one has left
//	meter.go     measures the load of process and host
package membership
