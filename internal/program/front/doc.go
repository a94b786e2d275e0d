// Package front stands before a copy of a server that has one active copy. It accepts the copy's clients while the
// copy is not the active one, and carries them to the front of the copy that is.
//
//	f, err := front.Open(ctx, front.Config{Local: address})
//	f.Attach(control, whyNotLinked) // before each start of the server
//	f.Close(ctx)                    // after its last exit
//
// The server sends its listeners, and the hub's Role messages, over the socket of protocol.EnvControl. Fronts
// reach each other at their doors, which are the ports of DISTGEAR_FORWARD. A door's offer travels through the hub, as in package direct.
//
// # Guarantees
//
// A server sees the address of its client, and the address that the client has dialled. Connections between fronts are
// authenticated and encrypted. A front reads nothing from a client before a server has the connection, so it can try
// one door after another.
//
// A client or a server reads a clean end only if the other has sent one. Any other end of a TCP connection is a reset,
// also if a front or the server is killed. Either may close one direction and keep using the other. The client's socket
// has the keep-alive that the server sets.
//
// # Failures
//
// A connection that no server has taken within Config.Hold is reset. One that a server has taken is reset when that
// server has lost its role, or when a front has been closing for Config.Grace. A closing front asks the server to end the
// connections that it knows to be idle.
package front
