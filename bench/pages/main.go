// Command pages measures DistGear, and writes the figures into docs/reference/performance.md and
// into the table of speeds in README.md. Run it in bench/.
//
//	go run ./pages                    measure everything, keep the raw outputs in results/, and write the pages
//	go run ./pages -rows '^real-'     the same for some rows of bench; all other figures stay
//	go run ./pages -file ended.txt    the same for one of the files of text
//	go run ./pages -from results      only write the pages, for example after a template has changed
//	go run ./pages -quick -to /tmp/r -- -run '^call$'    try the measuring; flags after -- go to bench
//
// The prose of the pages is in templates/. No figure is typed there: each comes from the raw
// outputs, and one that they lack is shown as missing.
//
// # Files
//
//   - measure.go: the commands of one run
//   - renew.go: merging new rows into the kept ones, and recording their commit
//   - results.go: reading the outputs
//   - page.go, real.go, batch.go, survival.go: the functions that the templates call
//   - origin.go: the commit and the rounds beside each table
//   - losses.go: the summary of where DistGear is slower
//   - quantity.go: how figures and ratios are written
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

// repository is the root of the repository, as seen from bench/.
const repository = ".."

func main() {
	var m measurement
	from := flag.String("from", "", "measure nothing, and write the pages from the raw outputs in this `folder`")
	flag.StringVar(&m.to, "to", "results", "`folder` for the raw outputs")
	flag.StringVar(&m.rows, "rows", "", "measure only the rows of bench whose names match this regular `expression`")
	flag.StringVar(&m.file, "file", "", "measure only the figures of this `file` of the results, such as ended.txt")
	flag.IntVar(&m.rounds, "n", 3, "`rounds` of each row; the pages show medians")
	flag.StringVar(&m.dir, "dir", "/var/tmp", "`folder` on a disk, for what is to be durable")
	flag.BoolVar(&m.quick, "quick", false, "small sizes: shows that the measuring works, and writes no page")
	flag.Parse()
	m.benchFlags = flag.Args()

	var err error
	switch {
	case *from != "":
		err = writePages(*from)
	case m.rows != "" && m.file != "":
		err = errors.New("give -rows or -file, not both")
	case m.quick && m.rows+m.file != "":
		err = errors.New("-quick measures nothing, so it cannot renew figures with -rows or -file")
	case m.quick:
		err = m.run()
	default:
		// A program that fails has left the figures that it had, and the pages name the others.
		err = errors.Join(m.run(), writePages(m.to))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "pages:", err)
		os.Exit(1)
	}
}

// writePages rewrites the pages from the raw outputs in a folder.
func writePages(from string) error {
	pages, err := renderPages(from, repository)
	if err != nil {
		return err
	}

	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(repository, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}
