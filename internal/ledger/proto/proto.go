// Package proto defines what nodes and their ledger send to each other, as Go values and as bytes. It is pure.
//
// A session sends entries, which carry operations on objects. The ledger sends it frames, which carry outputs: answers to
// requests, and news about objects that the session has open. The package also has the queries about what a ledger or a
// node's executors contain, and the pages that answer them; those travel as JSON.
//
//	b := proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryOps, Session: id, First: 1})
//	b = proto.AppendOp(b, &proto.Op{Verb: proto.VerbQueuePut, Handle: 1, Req: 1, Val: item})
//
//	e, err := proto.ParseEntry(b) // at the hub
//	for e.Next(&op) { … }
//
// # Guarantees
//
// Parsing returns what was appended. The numbers of kinds, verbs, entries and frames never change, because logs and
// snapshots contain them. Neither do the names in JSON, because nodes and hubs of several versions talk to each other.
//
// # Failures
//
// Parsing any bytes returns a value or ErrMalformed and never panics. Parsed keys and values point into the bytes that were
// parsed: a caller that keeps them copies them.
package proto

import "fmt"

// Kind is a kind of object.
type Kind uint8

// The kinds.
const (
	KindLock Kind = 1 + iota
	KindSemaphore
	KindBarrier
	KindLatch
	KindWaitGroup
	KindCounter
	KindMap
	KindQueue
	KindTopic
	KindElection
	KindExecutor
	KindProgram
	KindSpace
	KindTransactions
	KindEnd // one more than the last kind
)

var kindNames = [KindEnd]string{
	KindLock: "lock", KindSemaphore: "semaphore", KindBarrier: "barrier", KindLatch: "latch", KindWaitGroup: "wait group", KindCounter: "counter",
	KindMap: "map", KindQueue: "queue", KindTopic: "topic", KindElection: "election", KindExecutor: "executor", KindProgram: "program",
	KindSpace: "space", KindTransactions: "transactions",
}

// Known reports whether there is such a kind.
func (k Kind) Known() bool { return k > 0 && k < KindEnd }

// String returns the kind's name for people.
func (k Kind) String() string {
	if k.Known() {
		return kindNames[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// TokenBits is how many of a token's bits count the grants of one millisecond. The bits above them are the ledger's time in
// ms. If there are more grants, they take the numbers of the next milliseconds. With 41 bits of time a token stays below
// 1<<44, as the lock cache of a node requires.
const TokenBits = 2
