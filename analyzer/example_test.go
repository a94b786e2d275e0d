package analyzer_test

import (
	"fmt"

	"github.com/distgear/distgear/analyzer"
)

// A tool passes the analyzer to its driver, as in multichecker.Main(analyzer.Analyzer). The driver's flags and
// configuration refer to the analyzer by its name.
func Example() {
	fmt.Println(analyzer.Analyzer.Name)
	// Output: distgear
}
