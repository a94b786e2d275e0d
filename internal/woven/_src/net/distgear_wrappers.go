package net

// This file has what the build's package wrappers calls from the methods of a library's connection. They make it act as
// closed in each copy of a server but the one that has made it.

import (
	"context"
	"internal/distgear/copies"
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// DGIsSocketOfOtherCopy reports whether conn is, or wraps, a socket that another copy has opened. A connection within
// memory, such as a Pipe, works in any copy.
func DGIsSocketOfOtherCopy(conn any) bool {
	socket, hasAddress := conn.(interface{ LocalAddr() Addr })
	if !hasAddress || !dgIsOfOtherCopy(conn) {
		return false
	}

	switch socket.LocalAddr().(type) {
	case *TCPAddr, *UDPAddr, *UnixAddr, *IPAddr:
		dgNoteUseOfConnection(conn)
		return true
	}
	return false
}

// DGIsStreamOfOtherCopy reports whether another copy has made the struct that stream points to.
func DGIsStreamOfOtherCopy(stream any) bool {
	if !dgIsOfOtherCopy(stream) {
		return false
	}
	dgNoteUseOfConnection(stream)
	return true
}

func dgIsOfOtherCopy(value any) bool {
	return runtime.DGIsCopy && dgDataOf(value) != nil && member.OwnerIfElsewhere(dgDataOf(value)) != 0
}

func dgDataOf(value any) unsafe.Pointer { return (*[2]unsafe.Pointer)(unsafe.Pointer(&value))[1] }

// dgNoteUseOfConnection warns, unless inherited work is expected to meet the connections of a copy that has ended.
func dgNoteUseOfConnection(conn any) {
	if !runtime.DGInherits || !copies.IsOfEndedCopy(dgDataOf(conn)) {
		copies.WarnOfOtherCopys("file or socket, which acts as if it were closed")
	}
}

// DGStoreOnly gives a framework's struct a closed form, which keeps the server behind it out of the state. Its result
// lets the initial value of a variable call it.
func DGStoreOnly(name string, lasting ...string) bool {
	runtime.DGAddClosedForms(runtime.DGClosedForm{Name: name, Lasting: lasting})
	return true
}

// DGEndedContext returns the context of another copy's stream.
func DGEndedContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// DGBeforeChangingFramework precedes a change of the values that a framework keeps for the program.
func DGBeforeChangingFramework(container any, name string) {
	if runtime.DGIsCopy && !runtime.DGAwaitsJoin.Load() && !runtime.DGShutsDown() && !runtime.DGIsShared(dgDataOf(container)) {
		copies.WarnOfChangeInFramework(name)
	}
}
