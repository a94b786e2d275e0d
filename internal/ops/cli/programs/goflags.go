package programs

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

// The flags of the go command that take a value. Any other flag is passed on by itself, for Go to
// accept or refuse.
const (
	goBuildValueFlags = "C p asmflags buildmode compiler covermode coverpkg debug-actiongraph debug-runtime-trace debug-trace exec " +
		"gccgoflags gcflags installsuffix ldflags mod modfile o overlay pgo pkgdir tags toolexec"
	goTestValueFlags = "bench benchtime blockprofile blockprofilerate count coverprofile cpu cpuprofile fuzz fuzzminimizetime fuzztime " +
		"list memprofile memprofilerate mutexprofile mutexprofilefraction outputdir parallel run shuffle skip timeout trace vet"
)

// goArgs is a command line in the syntax of the go command, without distgear's own flags.
type goArgs struct {
	dir   string   // from -C
	flags []string // Go's flags, each as -name or -name=value
	rest  []string // what follows the flags; for test, everything in its order, flags included
}

// parseGoArgs sets the flags that c defines, with one dash or two, and returns the other arguments.
// Flags end at the first other word, or for the command test at -args.
func parseGoArgs(c *cobra.Command, args []string) (parsed goArgs, err error) {
	forTest := c.Name() == "test"
	valueFlags := strings.Fields(goBuildValueFlags + " " + goTestValueFlags)

	for ; len(args) > 0; args = args[1:] {
		word := args[0]
		isFlag := len(word) > 1 && word[0] == '-'
		name, value, hasValue := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(word, "-"), "-"), "=")
		if word == "--" && !forTest {
			args = args[1:]
			break
		}
		if word == "--" || !isFlag && !forTest || isFlag && forTest && name == "args" {
			break
		}
		if !isFlag {
			parsed.rest = append(parsed.rest, word)
			continue
		}

		own := c.Flag(name)
		if len(name) == 1 {
			own = c.Flags().ShorthandLookup(name)
		} else if name == "json" && c.Name() != "check" {
			own = nil // Go's flag of that name
		}

		takesValue := own != nil && own.NoOptDefVal == "" || own == nil && slices.Contains(valueFlags, strings.TrimPrefix(name, "test."))
		if takesValue && !hasValue {
			if args = args[1:]; len(args) == 0 {
				return parsed, usageErrorf(c, "the flag -%s needs a value", name)
			}
			value, hasValue = args[0], true
			word += "=" + value
		}

		switch {
		case own != nil:
			if !hasValue {
				value = own.NoOptDefVal
			}
			if err := own.Value.Set(value); err != nil {
				return parsed, usageErrorf(c, "invalid value %q for the flag -%s: %w", value, name, command.FlagError(own, value, err))
			}
			own.Changed = true
		case name == "C":
			parsed.dir = value
		case name == "exec" || name == "o" || name == "c" || name == "n" || name == "fuzz":
			return parsed, usageErrorf(c, "%s does not take the flag -%s", c.CommandPath(), name)
		default:
			parsed.flags = append(parsed.flags, word)
			if forTest {
				parsed.rest = append(parsed.rest, word)
			}
		}
	}

	parsed.rest = append(parsed.rest, args...)
	return parsed, nil
}

// splitProgram splits words as `go run` does: into a package or Go files, and their arguments.
func splitProgram(words []string) (targets, args []string) {
	n := 0
	for n < len(words) && strings.HasSuffix(words[n], ".go") {
		n++
	}
	n = min(max(n, 1), len(words))
	return words[:n], words[n:]
}

func usageErrorf(c *cobra.Command, format string, args ...any) error {
	return command.Errorf(command.Usage, format+"\nsee %s --help", append(args, c.CommandPath())...)
}
