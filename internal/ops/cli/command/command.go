// Package command has what all subcommands of distgear share: the streams and global flags, the
// exit codes, and the way to print results and notes.
//
// A subcommand returns an error from Errorf to choose the exit code. Results go to standard output,
// everything else to standard error.
package command

import (
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/pflag"
)

// Env holds the standard streams and the global flags of one call of distgear.
type Env struct {
	In        io.Reader
	Out, Errs io.Writer

	JSON       bool
	Token, TLS string // as the flags give them; empty leaves them to the environment and distgear.yaml
}

// Exit is an exit code of the command.
type Exit int

// The exit codes.
const (
	OK          Exit = 0
	Failed      Exit = 1 // the operation ran and failed
	Usage       Exit = 2
	NeverRan    Exit = 3
	Unknown     Exit = 4 // the operation may have run
	Unreachable Exit = 5 // no gateway answers
)

// Error is an error with its exit code.
type Error struct {
	Code Exit
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Errorf returns an *Error. If its text is empty, the command exits without a message.
func Errorf(code Exit, format string, args ...any) error {
	return &Error{code, fmt.Errorf(format, args...)}
}

// FlagError rewords why a flag refuses a value. Package pflag says "must be an integer" even of one that is too large.
func FlagError(flag *pflag.Flag, value string, err error) error {
	switch flag.Value.Type() {
	case "bool":
		return errors.New("want true or false")
	case "int", "int64", "uint", "uint64":
		if _, err := strconv.ParseInt(value, 0, 64); errors.Is(err, strconv.ErrRange) {
			return errors.New("the number is too large")
		}
		return errors.New("want a whole number, such as 100")
	}
	return err
}
