// Package broker wraps NATS: an embedded server, connections, replicated logs and an object store.
// No other package imports NATS.
//
//	s, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:4222"})
//	c, err := broker.Dial(ctx, broker.ConnConfig{URLs: s.URL()})
//	stop, err := c.Subscribe("a.b", func(data []byte) { … })
//	err = c.Publish("a.b", data)
//
// # Guarantees
//
// Messages of one Conn on one subject arrive in order or not at all. A Conn reconnects by itself,
// for ever.
//
// # Failures
//
// A message is delivered at most once. Publish fails while the connection is down, and messages
// written just before it broke may be lost without an error. Package transport recovers from such
// losses.
//
// # Files
//
//	server.go       the embedded server
//	store.go        its storage and cluster; lock_*.go and free_*.go have the system calls
//	blockcache.go   how long it keeps the blocks of a log in memory
//	dispatcher.go   what must be removed before its store is reopened
//	private.go      access to private fields of NATS, for those two
//	serverlog.go    its messages, passed to slog
//	raft.go         its election timers
//	conn.go         connections: publish and subscribe
//	dialer.go       parallel dialing and reconnection
//	network.go      what replaces TCP in tests
//	silence.go      pings when the server is silent
//	credentials.go  tokens, JWTs, nkeys and certificates
//	tls.go          TLS of servers, routes and clients
//	admission.go    a server's Policy: who connects, and who is confined
//	claim.go        the IDs of a confined connection
//	forward.go      its messages, checked and forwarded by its server
//	pair.go         its messages to other confined connections
//	transfer.go     its use of the object store, through its server
//	position.go     where a connection lies in the network
//	undelivered.go  notices of messages that had no subscriber
//	log.go          a log on a JetStream stream: open, read, purge
//	pipe.go         pipelined appends to a log
//	objects.go      the store for data that is too large for messages
package broker
