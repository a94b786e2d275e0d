// A Builder grows behind strings that were taken from it; buffered writers change hands.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"text/tabwriter"

	"corpus/internal/steps"
)

func main() {
	var b strings.Builder

	var taken []string
	b.Grow(8)
	grow := func() { fmt.Fprint(&b, "ab", len(taken)); taken = append(taken, b.String()) }
	steps.Watch(func() any { return taken }, grow, grow, grow, b.Reset, grow)

	out := bufio.NewWriter(os.Stdout)
	table := tabwriter.NewWriter(out, 0, 8, 1, '.', 0)
	for _, s := range taken {
		steps.InTurn(func() { fmt.Fprintf(table, "%s\t%d\n", s, len(s)) })
	}
	steps.InTurn(func() { table.Flush() }, func() { out.Flush() })
}
