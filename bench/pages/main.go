// Command pages measures DistGear, and writes the figures into docs/reference/performance.md,
// README.md and bench/series.md. Run it in bench/.
//
//	go run ./pages                            measure the first two, and keep the raw outputs in results/
//	go run ./pages -series                    measure series.md, and keep the raw outputs in results/series/
//	go run ./pages -rows '^copies-'           measure only some rows; all other figures stay
//	go run ./pages -series -file ended.txt    measure only one file of the results
//	go run ./pages -from results              only write the pages, for example after a template has changed
//	go run ./pages -quick -to /tmp/r          check that the measuring works
//
// Flags after -- go to bench.
//
// The prose of the pages is in templates/. No figure is typed there: each comes from the raw
// outputs, and one that they lack is shown as missing. The templates also decide what is measured,
// which is exactly the rows, sides and files that they look up.
//
// # Files
//
//   - suite.go: the pages, their templates, and what they need measured
//   - measure.go: the commands of one measurement
//   - renew.go: merging new rows into the kept ones, and recording their commit
//   - results.go: reading the outputs
//   - page.go, real.go, batch.go, survival.go: the functions that the templates call
//   - origin.go: the commit and the rounds beside each table
//   - losses.go: the summary of where DistGear is slower
//   - quantity.go: how figures and ratios are written
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
)

const (
	repository  = ".."      // the root of the repository, as seen from bench/
	keptResults = "results" // the raw outputs that the repository keeps
)

func main() {
	var m measurement
	from := flag.String("from", "", "measure nothing, and write the pages from the raw outputs in this `directory`")
	to := flag.String("to", keptResults, "`directory` for the raw outputs")
	series := flag.Bool("series", false, "measure series.md, which takes hours, in place of performance.md and the README")
	flag.StringVar(&m.rows, "rows", "", "measure only the page's rows whose names match this regular `expression`")
	flag.StringVar(&m.file, "file", "", "measure only the figures of this `file` of the results, such as cloud.json")
	flag.IntVar(&m.rounds, "n", 0, "`rounds` of each row (default 5, or 1 with -series)")
	flag.StringVar(&m.dir, "dir", "/var/tmp", "`directory` on a disk, for durable data")
	flag.BoolVar(&m.quick, "quick", false, "small sizes: shows that the measuring works, and writes no page")
	flag.Parse()

	m.suite = figuresSuite()
	if *series {
		m.suite = seriesSuite()
	}
	m.to, m.rounds, m.benchFlags = filepath.Join(*to, m.suite.dir), cmp.Or(m.rounds, m.suite.rounds), flag.Args()

	var err error
	switch {
	case *from != "":
		err = writePages(*from, figuresSuite(), seriesSuite())
	case m.rows != "" && m.file != "":
		err = errors.New("give -rows or -file, not both")
	case m.quick && filepath.Clean(*to) == keptResults:
		err = errors.New("-quick would overwrite the kept results: name another directory with -to")
	case m.quick:
		err = m.run()
	default:
		// The pages are written after a failure too, and show which figures are missing.
		err = errors.Join(m.run(), writePages(*to, m.suite))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "pages:", err)
		os.Exit(1)
	}
}

// writePages rewrites the pages of some suites from the raw outputs in a directory.
func writePages(from string, suites ...suite) error {
	for _, s := range suites {
		pages, err := s.renderPages(from, repository)
		if err != nil {
			return err
		}

		for name, text := range pages {
			if err := os.WriteFile(filepath.Join(repository, name), []byte(text), 0o644); err != nil {
				return err
			}
		}
	}
	return nil
}
