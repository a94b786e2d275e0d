// Package transport carries commands and their reports between endpoints, over one NATS subject per
// endpoint.
//
//	e, err := transport.Open(transport.Config{
//		ID: transport.NewID(now), Name: "a", Prefix: "dg.default", Conn: c, Runner: p, Serve: serve,
//	})
//	rep, err := e.Do(ctx, to, &wire.Command{Kind: "echo", Input: in}, time.Minute)
//
// The source of commands keeps a table of slots for each destination. A command occupies a slot
// until the source knows its outcome. The destination keeps the latest generation of each slot with
// its outcome, so it can answer again without running the command again. This is the slot table of
// NFSv4.1 sessions (RFC 5661, section 2.10.6); see also docs/internals/architecture.md.
//
// A send is a one-way command. It has no slot and no report; credits from the destination limit how
// many sends are in flight.
//
// Frames for one destination accumulate in a buffer, which one goroutine publishes as one message.
// No timer delays them: that goroutine yields to the scheduler so that other senders can add their
// frames, and starts the next batch when the previous one is on the wire.
//
// A link with much traffic moves to a TCP connection of its own, if Config.MayConnect allows it, and
// back to the server when that breaks or is idle. Messages keep their order, and none is lost by it.
//
// # Guarantees
//
// A command runs at most once. Its source receives the outcome, or unknown if the caller's timeout
// passes or the destination's session ends first. An outcome that follows unknown is marked Late.
// If a message cannot be delivered because the destination has no connection, its commands are
// reported at once as never ran (see tracksDelivery for exceptions). Slots and credits bound the
// memory that an unreachable destination costs.
//
// # Failures
//
// Messages may be lost when a connection breaks. The source asks for missing outcomes after 1 s,
// 3 s, 7 s …, after it has reconnected, and when the destination announces its own reconnection
// with a hello frame. With each of these requests it repeats the cancel of a cancelled command. Lost
// sends stay lost.
//
// # Files
//
//	endpoint.go     Endpoint: the API and the background goroutines
//	link.go         the sending side for one peer: buffers, slots, credits, timeouts
//	table.go        the list that holds the slots of either side
//	inbox.go        the receiving side for one peer: running commands and their outcomes
//	receive.go      dispatch of the frames of an incoming message
//	undelivered.go  messages that had no subscriber
//	offer.go        when and how a direct connection begins
//	direct.go       messages on a direct connection, and its end
//	progress.go     the progress of a command that runs
//	seal.go         encrypted messages
//	stats.go        counters for metrics
//	waiter.go       a Receiver that a goroutine can wait for
package transport
