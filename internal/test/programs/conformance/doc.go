// Package conformance tests that a program on several processes does what it does alone. It has only tests.
//
//	go test ./internal/test/programs/conformance                                # a sample
//	go test ./internal/test/programs/conformance -run TestPrograms/dekker       # one program
//	go test ./internal/test/programs/conformance -run EveryProgram -landing     # the rest of the corpus, twice
//	go test ./internal/test/programs/conformance -timeout 0 -runs 300 -busy 2   # all, on a busy machine
//	go test ./internal/test/programs/conformance -release go1.27.3              # with another Go
//	go test ./internal/test/programs/conformance -run TestPrograms -arm64       # under qemu-aarch64-static
//	go test ./internal/test/programs/conformance -run Survival -strikes 100     # take many members away
//
// The sample is the same for every seed, and the other cases are skipped. A test runs all its cases
// with DISTGEAR_TESTS=whole or -runs, and -run can name any subtest.
//
// Each run draws the number of processes, GOMAXPROCS, GOGC and the placement from the seed and its
// number. A failure prints the command that draws them again; the order of goroutines is not
// replayed.
//
// A run counts as hung when it has written nothing to standard output for the time of -hang, or
// still writes after ten times that. The failure has the stacks of all processes, with the program's
// goroutines first. With -v, a run that comes close to the limit says so: make its program print as
// it goes.
//
// # Adding a program
//
// A program is a folder in testdata/programs. It is deterministic and free of data races, takes
// well under 0.2 s alone, and runs in an empty working directory. Beside main.go it has:
//
//	expected.txt  its standard output, which TestPlain checks against the ordinary toolchain
//	stdin         its standard input (optional, like all that follow)
//	args          its arguments, separated by spaces
//	paged         the maps that are paged, separated by spaces; runtime.GC evicts their entries
//	exit          its exit code, if not 0
//	stderr        regular expressions, one a line, that standard error matches; otherwise it is empty
//	explain       the same for what is explained when all goroutines are spread; otherwise some
//	              goroutine runs in another process and none stays at home
//
// A program that cannot survive every loss of a member is listed in mayEnd.
//
// The programs in testdata/programs/faulty are wrong on purpose, for the modes that find faults.
// Those in testdata/programs/probes look at the processes that they run in.
// Those in testdata/programs/cgo need a C compiler: see cgo_test.go.
// Those in testdata/copies run as copies of a server: see copies_harness_test.go.
// A new finding or refusal that gives advice needs a case in advice_cases_test.go.
package conformance
