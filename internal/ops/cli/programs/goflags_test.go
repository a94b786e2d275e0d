package programs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

func TestParseGoArgs(t *testing.T) {
	for line, want := range map[string]string{ // own flags, directory, Go's flags, the rest
		"run -n 3 . -n 4 --help":                    "[processes=3]  [] [. -n 4 --help]",
		"run --n=3 --race -verify=false .":          "[processes=3 race=true verify=false]  [] [.]",
		"run -ldflags -s -x --tags a,b -C sub a.go": "[] sub [-ldflags=-s -x --tags=a,b] [a.go]",
		"run -home a,b -home c -token s -- . --":    "[home=a,b,c token=s]  [] [. --]",
		"build -o bin/ -json ./a ./b":               "[output=bin/]  [-json] [./a ./b]",
		"test ./a -n 3 -run -n -own x -args -n 4":   "[processes=3]  [-run=-n -own] [./a -run=-n -own x -args -n 4]",
		"test -test.run -race . -- -race":           "[]  [-test.run=-race] [-test.run=-race . -- -race]",
		"run -n":                                    "the flag -n needs a value",
		"run -n .":                                  `invalid value "." for the flag -n: want a whole number`,
		"build -n 3":                                "distgear build does not take the flag -n",
		"test -exec sudo":                           "distgear test does not take the flag -exec",
	} {
		root := &cobra.Command{Use: "distgear"}
		root.PersistentFlags().String("token", "", "")
		root.PersistentFlags().Bool("json", false, "")
		root.AddCommand(Commands(new(command.Env))...)
		c, args, err := root.Find(strings.Fields(line))
		if err != nil {
			t.Fatal(err)
		}

		parsed, err := parseGoArgs(c, args)
		var own []string
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Changed {
				own = append(own, f.Name+"="+f.Value.String())
			}
		})
		got := fmt.Sprintf("%v %s %v %v", own, parsed.dir, parsed.flags, parsed.rest)
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s:\n got %s\nwant %s", line, got, want)
		}
	}
}

func TestSplitProgram(t *testing.T) {
	for line, want := range map[string]string{
		"":                 "[] []",
		". a.go":           "[.] [a.go]",
		"a.go b.go x c.go": "[a.go b.go] [x c.go]",
	} {
		if got := fmt.Sprint(splitProgram(strings.Fields(line))); got != want {
			t.Errorf("%q: got %s, want %s", line, got, want)
		}
	}
}
