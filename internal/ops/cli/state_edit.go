package cli

// This file has `distgear state set` and `distgear state delete`.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

// An editRequest is the body of both commands.
type editRequest struct {
	Path    string          `json:"path"`
	Value   json.RawMessage `json:"value,omitempty"`
	If      json.RawMessage `json:"if,omitempty"`
	DryRun  bool            `json:"dry_run,omitempty"`
	Despite []string        `json:"despite,omitempty"`
	Reason  string          `json:"reason,omitempty"`

	condition string // the flag for If
}

func (q *editRequest) addFlags(c *cobra.Command) {
	c.Flags().BoolVar(&q.DryRun, "dry-run", false, "print the old and the new value, and change nothing")
	c.Flags().StringVar(&q.condition, "if", "", "change nothing unless PATH has this `value`; of a struct, some fields are enough")
	c.Flags().StringArrayVar(&q.Despite, "despite", nil, "do not wait for the lock or function with this `name`, as printed by a refusal (repeatable)")
	c.Flags().StringVar(&q.Reason, "reason", "", "`reason` to record in the audit log")
}

// flagOfDigit is in the error for a negative number, which looks like some flags.
var flagOfDigit = regexp.MustCompile(`^unknown shorthand flag: '[0-9.]'`)

func (a *app) stateSetCmd() *cobra.Command {
	var q editRequest
	var file string
	c := &cobra.Command{
		Use: "set NAME PATH [VALUE | -]", Args: cobra.RangeArgs(2, 3),
		RunE: func(c *cobra.Command, args []string) (err error) {
			switch {
			case (len(args) == 3) == (file != ""):
				return command.Errorf(command.Usage, "give either a VALUE, or - for standard input, or --file\nsee %s --help", c.CommandPath())
			case file != "" || args[2] == "-":
				q.Value, err = a.readValueFile(c.Context(), file)
			default:
				q.Value, err = parseValueArgument("the value", args[2])
			}
			if err != nil {
				return err
			}
			return a.editState(c, status.SetValue, args, q)
		},
	}

	q.addFlags(c)
	c.Flags().StringVar(&file, "file", "", "read the value from this `file` of JSON")
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if flagOfDigit.MatchString(err.Error()) {
			err = errors.New("a negative number must follow the flags and --, as in: distgear state set shop srv.stock -- -5")
		}
		return c.Root().FlagErrorFunc()(c, err)
	})
	return c
}

func (a *app) stateDeleteCmd() *cobra.Command {
	var q editRequest
	c := &cobra.Command{
		Use: "delete NAME PATH", Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error { return a.editState(c, status.DeleteValue, args, q) },
	}
	q.addFlags(c)
	return c
}

// parseValueArgument returns JSON as it is, and a plain word as a string. What looks like an attempt at JSON is no word.
func parseValueArgument(noun, argument string) (json.RawMessage, error) {
	text, err := userjson.Text([]byte(argument))
	first, _ := utf8.DecodeRuneInString(strings.TrimSpace(argument))
	switch {
	case err == nil:
		return text, nil
	case strings.TrimSpace(argument) == "":
		return nil, command.Errorf(command.Usage, `%s is blank, as a variable that is not set would be; write '""' for an empty string`, noun)
	case argument == "nil":
		return nil, command.Errorf(command.Usage, `%s is ambiguous; write null, or '"nil"' for that string`, noun)
	case strings.ContainsRune(`{["'“„‘`, first) || !utf8.ValidString(argument):
		return nil, command.Errorf(command.Usage, `%s is not valid JSON: %w (single quotes keep double ones in a shell: '{"name": "text"}')`, noun, err)
	}
	return json.Marshal(argument)
}

// readValueFile reads standard input if name is empty or "-".
func (a *app) readValueFile(ctx context.Context, name string) (json.RawMessage, error) {
	// Indentation does not count, and UTF-16 takes twice the bytes.
	const longestFile = 16 * status.LongestEditValue

	in := a.In
	if name != "" && name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, command.Errorf(command.Usage, "%w", err)
		}
		defer func() { _ = f.Close() }()
		in = f
	}

	data, err := readAll(ctx, io.LimitReader(in, longestFile+1))
	switch {
	case ctx.Err() != nil:
		return nil, command.Errorf(command.NeverRan, "interrupted while reading the value: nothing is changed")
	case err != nil:
		return nil, command.Errorf(command.Usage, "reading the value: %w", err)
	case len(data) > longestFile:
		return nil, command.Errorf(command.Usage, "the value has more than %d KiB; set it in parts", status.LongestEditValue>>10)
	}

	text, err := userjson.Text(data)
	if err != nil {
		return nil, command.Errorf(command.Usage, "the value is not valid JSON: %w", err)
	}
	return text, nil
}

func (a *app) editState(c *cobra.Command, verb string, args []string, q editRequest) (err error) {
	if q.Path = args[1]; !utf8.ValidString(q.Path) {
		return command.Errorf(command.Usage, `the path is not UTF-8; write other bytes of a key as in Go: ["\xff"]`)
	}
	if c.Flags().Changed("if") {
		if q.If, err = parseValueArgument("the condition", q.condition); err != nil {
			return err
		}
	}

	raw, err := a.callAboutState(c, "POST", args[0], "/"+verb, q)
	if err != nil {
		return err
	}
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var edited status.EditedValue
	if err := a.decode(raw, &edited); err != nil {
		return err
	}
	return a.printEdit(verb, edited)
}

func (a *app) printEdit(verb string, edited status.EditedValue) error {
	if err := a.PrintResult("old: " + describeEdited(edited.Old) + "\nnew: " + describeEdited(edited.New)); err != nil {
		return err
	}
	for _, note := range edited.Notes {
		a.PrintNote("%s", show.OneLine(note))
	}

	switch path := show.OneLine(edited.Path); {
	case !edited.Differs:
		a.PrintNote("%s has that value already", path)
	case edited.DryRun:
		a.PrintNote("this was a dry run, and %s is unchanged", path)
	case verb == status.DeleteValue:
		a.PrintNote("%s is deleted", path)
	default:
		a.PrintNote("%s is set", path)
	}
	return nil
}

func describeEdited(value json.RawMessage) string {
	if value == nil {
		return "(none)"
	}
	return indentStateValue(value)
}

// indentStateValue returns JSON that decode has checked as people read it.
func indentStateValue(value json.RawMessage) string {
	var indented bytes.Buffer
	_ = json.Indent(&indented, value, "", "  ")

	// The gateway escapes these for web pages. The first pair keeps an escaped backslash from beginning an escape.
	return strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&").Replace(indented.String())
}
