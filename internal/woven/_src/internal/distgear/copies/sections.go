package copies

// This file decides whether an operation within a copy's critical section ends the step, and so splits the section.
//
// A go statement, a channel or a socket may let others learn of the section's changes, which must then be finished
// first. But the standard library uses all three for its own ends, as when a request's body is read. The rule is:
// an operation splits the section if the program has asked for it, or if the library passes on what the program
// has to say. The stack tells which, and a doubt splits.
//
// To split at no private operation at all would be simpler. But a goroutine that has got a message over a private
// channel would then answer a client, while the message's cause can still be lost.

import (
	"internal/bytealg"
	"internal/distgear/image"
	"internal/distgear/member"
	"internal/stringslite"
	"runtime"
)

// A frameRole is what a function on the stack says about the operation below it.
type frameRole uint8

const (
	programCode      frameRole = iota + 1
	wrapsWriter                // a Write method of the program, as of a connection that counts its bytes
	servesCaller               // a means of synchronisation, which acts for whatever has called it
	worksForItself             // any other function of the library
	passesOn                   // the library gives the program's data, or a signal, to another goroutine
	obtainsInput               // all that the library writes below belongs to a protocol, such as "100 Continue"
	runsDeferredCall           // the frames above are not those of the caller
)

// frameRoles has the roles of the return addresses that were met so far.
var frameRoles = map[uintptr]frameRole{}

// SplitsSection precedes a go statement, a use of a private channel or wait group, or an RUnlock.
func (copyHalf) SplitsSection() bool {
	member.Lock()
	defer member.Unlock()
	return splitsSection(false)
}

// splitsSection looks at the frames between the operation and the program's code.
func splitsSection(writesToSocket bool) bool {
	var callers [48]uintptr
	byLibrary, publishes := false, writesToSocket

	for _, pc := range callers[:runtime.Callers(2, callers[:])] {
		switch role := roleOf(pc); {
		case role == obtainsInput:
			return false
		case role == runsDeferredCall:
			return true
		case role == programCode, role == wrapsWriter && !writesToSocket:
			return publishes || !byLibrary
		case role == passesOn:
			publishes = true
		case role == worksForItself:
			byLibrary = true
		}
	}
	return true
}

func roleOf(pc uintptr) frameRole {
	role := frameRoles[pc]
	if role == 0 {
		role = judgeFrame(image.FrameAt(pc).Function, image.FirstInProgram([]uintptr{pc}) != 0)
		frameRoles[pc] = role
	}
	return role
}

// judgeFrame goes by the names of interfaces' methods where it can. Those stay the same in every release of Go.
func judgeFrame(function string, isProgramCode bool) frameRole {
	method := function[bytealg.LastIndexByteString(function, '.')+1:]
	switch {
	case isProgramCode && method == "Write":
		return wrapsWriter
	case isProgramCode:
		return programCode
	case function == "runtime.gopanic", function == "runtime.Goexit":
		return runsDeferredCall
	case method == "Read" && hasAnyPrefix(function, "net/http", "crypto/tls."), hasAnyPrefix(function, "net.(*Resolver)."):
		return obtainsInput
	case function == "os/exec.(*Cmd).Output", function == "os/exec.(*Cmd).CombinedOutput":
		return obtainsInput
	case hasAnyPrefix(function, "io.(*PipeWriter).", "context.(*afterFuncCtx).", "os/signal.(*signalCtx)."):
		return passesOn
	case function == "os/exec.(*Cmd).Start": // its goroutines copy the child's output, perhaps to a client
		return passesOn
	case hasAnyPrefix(function, "sync.(*Map).", "context.(*cancelCtx).propagateCancel"):
		return worksForItself
	case hasAnyPrefix(function, "runtime.", "internal/distgear/", "sync.", "context.", "iter.", "reflect."):
		return servesCaller
	}

	switch method {
	case "Write", "WriteHeader", "Flush", "FlushError", "Push", "RoundTrip", "Serve", "ServeHTTP":
		return passesOn
	}
	return worksForItself
}

func hasAnyPrefix(text string, prefixes ...string) bool {
	for _, prefix := range prefixes {
		if stringslite.HasPrefix(text, prefix) {
			return true
		}
	}
	return false
}
