package member

// This file names a go statement as distgear check does. None of it releases the lock.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/placement"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// setTitle sets what messages call the site.
func (s *site) setTitle(title string) { s.title, s.name = title, title+" ("+s.place+")" }

// titleOf names the function with some code, which the go statement at a frame starts.
func titleOf(code uintptr, statement runtime.Frame) string {
	function := runtime.FuncForPC(code)
	started := placement.ParseFunction(function.Name())
	if started.Wrapper || isWithinGoMethod(function.Name()) {
		return titleOfUnknown(statement)
	}
	if !started.Literal {
		return started.Declared
	}

	// The compiler names a literal after the function into which its own was inlined. The frame does not.
	if file, line := function.FileLine(code); file == statement.File && line == statement.Line {
		started = placement.ParseFunction(statement.Function)
	}
	return "the function literal in " + started.Declared
}

// titleOfUnknown is for a statement that calls a variable or an interface, whose names the program lacks.
func titleOfUnknown(statement runtime.Frame) string {
	return "the call in " + placement.ParseFunction(statement.Function).Declared
}

// isWithinGoMethod reports whether a function is a closure within a method like WaitGroup.Go.
func isWithinGoMethod(function string) bool {
	return stringslite.Index(function, ").Go.") >= 0 || stringslite.Index(function, ").TryGo.") >= 0
}

// unknownArgument is the argument of a site that has passed different functions, or one that was not found.
const unknownArgument = 1

// noteArgument names the call of a method like WaitGroup.Go after the code of a function that it has
// passed. The code cannot be a part of the site's key: the goroutines of a loop that passes a different
// function each time would have no siblings, and so none would travel.
func (s *site) noteArgument(code uintptr) {
	if !s.passesFunction || code == s.argument || s.argument == unknownArgument {
		return
	}
	if s.argument != 0 {
		s.argument = unknownArgument
		s.setTitle(titleOfUnknown(image.FrameAt(s.pc)))
		return
	}

	s.argument = code
	if code != unknownArgument {
		s.setTitle(titleOf(code, image.FrameAt(s.pc)))
		s.statement.Started = runtime.FuncForPC(code).Name()
	}
	s.applySettings()
}

// capturedCode returns the code of the only function that a private closure has captured, or else
// unknownArgument.
func capturedCode(closure unsafe.Pointer) uintptr {
	t := runtime.DGFind(closure).Type
	if t == nil || t.Kind() != abi.Struct {
		return unknownArgument
	}

	code := uintptr(unknownArgument)
	for _, field := range t.StructType().Fields {
		if field.Typ.Kind() != abi.Func {
			continue
		}
		captured := *(**uintptr)(unsafe.Add(closure, field.Offset))
		if captured == nil || code != unknownArgument {
			return unknownArgument
		}
		code = *captured
	}
	return code
}
