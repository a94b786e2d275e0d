// Package statedump writes the state of a server's copies as JSON Lines, and makes a state of such a file. It needs no
// build of the server. docs/reference/state-files.md describes the form, and docs/adr/state-files.md gives the reasons.
// Package storedform decodes the values, and derives the identities of keys.
//
//	err := statedump.Export(snapshot, statedump.Origin{Name: "shop", At: now}, file, pause)
//	summary, err := statedump.Import(file, destination)
//
// # Guarantees
//
// A file that Export has completed has all that a copy could observe. Export fails where it cannot write something.
// Import sends the roots last, and only for a whole file in which every value fits its type. Both stream: their memory
// grows by a few bytes for each object and entry, and not with the content.
//
// # Files
//
//   - header.go: the first line, with the catalogue and the roots
//   - types.go, shapes.go: the catalogue; the text of a shape, and which references an object can serve
//   - times.go: the text of a time
//   - source.go, reach.go: reading the frozen heap; which objects are alive, and which are shared
//   - export.go, encode.go, encode_references.go, encode_maps.go: the lines, and the values in them
//   - scan.go: the syntax of JSON
//   - import.go, decode.go, decode_references.go, decode_maps.go: reading the lines, and the values in them
//   - commits.go: the frames for the hub
package statedump

import (
	"runtime"

	"github.com/distgear/distgear/internal/hub/storedform"
)

// Version is that of the form.
const Version = 1

const (
	wordSize = storedform.WordSize

	// mostLine is the size in bytes of the longest line. Only a single struct, key or element can make one so long.
	mostLine = 64 << 20

	// mostDepth bounds the nesting of JSON. jq reads 256 levels.
	mostDepth = 250

	// shortArray is the length up to which an array has all its elements. A longer one leaves out the zeroes at its end.
	shortArray = 64

	// spareSuffix follows the name of a member with a slice, in the name of the member with its spare capacity.
	spareSuffix = "$spare"

	// zeroesSuffix follows the name of a member with a long array, in the name of the member that counts the omitted zeroes.
	zeroesSuffix = "$zeroes"
)

// A Fault says what is wrong with a file, or what keeps a state from being written as one.
type Fault = storedform.Fault

// An abort ends Export or Import from any depth of a value.
type abort struct{ err error }

func fail(format string, args ...any) { panic(abort{storedform.Faultf(format, args...)}) }

func failIf(err error) {
	if err != nil {
		panic(abort{err})
	}
}

// catch calls work, and returns the error with which that gives up.
func catch(work func()) (err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case abort:
			err = cause.err
		case *Fault:
			err = cause
		case runtime.Error:
			// Nothing has ever compared the types with each other, or with the heap. That must not end the hub.
			err = storedform.Faultf("the values contradict the description of their types: %v", cause)
		default:
			panic(cause)
		}
	}()

	work()
	return nil
}
