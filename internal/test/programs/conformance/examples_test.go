//go:build linux && (amd64 || arm64)

package conformance

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

const examples = "../../../../examples/unchanged"

func buildExample(t *testing.T, kind buildKind, name string) string {
	return filepath.Join(build(t, kind, examples, name), name)
}

// The examples print the same as four processes as they do alone, under either placement.
func TestExamples(t *testing.T) {
	type exampleCase struct {
		name, excerpt string
		computes      bool // the default placement must spread it
	}
	cases := []exampleCase{
		{"masterworker", "41538 primes below 500000\n", true},
		{"mandelbrot", strings.Repeat("@", 60), true},
		{"crawler", "/22: 404 Not Found, linked from [/30 /5 /55 /80]\n", false},
		{"simulation", "step 15  radius 0.", true},
	}
	for _, example := range sampleNamed(t, 1, cases, func(c exampleCase) string { return c.name }) {
		t.Run(example.name, func(t *testing.T) {
			reference := drawRun(t, buildExample(t, plain, example.name), testkit.Seed(t), *from)
			alone(reference)
			reference.Env = nil
			reference.execute()
			reference.wantExit(0)
			if !strings.Contains(reference.stdout.String(), example.excerpt) {
				reference.fatalf("the output lacks %q", example.excerpt)
			}

			repeatSized(t, buildExample(t, woven, example.name), 1, 4, func(r *run) {
				r.Processes, r.Env, r.Spread = 4, []string{"GOMAXPROCS=1"}, nil
				if (r.seed+r.number)%2 == 1 {
					r.spreadAll()
				}

				r.execute()
				r.wantExit(0)
				r.wantStdout(reference.stdout.String())
				if example.computes || r.Spread != nil {
					r.wantStderr(ranElsewhere)
				}
			})
		})
	}
}
