// Package analyzer provides the static check of durable handlers to tools that run analyzers, such as a
// multichecker or a plugin of golangci-lint:
//
//	func main() { multichecker.Main(analyzer.Analyzer) }
//
// Most users need no import. `distgear check` runs the analyzer, and so does go vet:
//
//	go vet -vettool="$(which distgear)" ./...
//
// A program that imports only the other packages of DistGear links nothing of this one.
package analyzer

import "github.com/distgear/distgear/internal/program/determinism"

// Analyzer is the *analysis.Analyzer that finds clocks, randomness, races, effects and a swallowed ErrSuspended in
// the handlers of durable events, and in the functions that they call.
//
// Its name is "distgear", and the category of a diagnostic is the code of its [finding].
//
// [finding]: https://github.com/distgear/distgear/blob/main/docs/reference/findings.md#durable-handlers
var Analyzer = determinism.Analyzer
