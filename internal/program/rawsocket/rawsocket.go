// Package rawsocket reads and writes sockets with system calls of which Go's scheduler is not told. It is for
// a process that sleeps between small messages, as a launcher does.
//
// The sockets do not block, so the scheduler need not know. An ordinary call would wake its monitor thread, which
// then interrupts a processor every 70 µs, and so costs the program more than the launcher's own work does.
//
// Systems other than Linux, and connections that are no sockets, get the ordinary calls.
package rawsocket

// writeNothing is the TryWriter of a connection that cannot write without blocking.
func writeNothing([]byte) int { return 0 }
