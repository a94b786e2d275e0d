package survey

import (
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var goroot = flag.String("goroot", "", "the release of Go to read; empty means that of the go command")

const woven = "../../../woven/_src/"

func TestRelease_HasNothingWithoutAVerdict(t *testing.T) {
	root := *goroot
	if root == "" {
		out, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
		must(t, err)
		root = strings.TrimSpace(string(out))
	}

	for _, test := range []struct {
		file, known string
		list        func(string) ([]string, error)
	}{
		{"variables", "crypto/des.feistelBoxOnce", ChangingVariables},
		{"runtime", "runtime/metrics.runtime_readMetrics", RuntimeFunctions},
		{"syscalls", "preadv2", SystemCalls},
	} {
		names, err := test.list(root)
		must(t, err)
		if !slices.Contains(names, test.known) {
			t.Errorf("the survey misses %s", test.known)
		}

		judged := verdicts(t, test.file)
		for _, name := range names {
			if judged[name] == "" {
				t.Errorf("%s has no verdict in testdata/%s.txt", name, test.file)
			}
		}
	}
}

func TestChangingVariables_FindsEachFormOfChange(t *testing.T) {
	root := t.TempDir()
	must(t, os.MkdirAll(filepath.Join(root, "src/p"), 0o700))
	must(t, os.WriteFile(filepath.Join(root, "src/p/p.go"), []byte(`package p
		type guarded struct{ mu sync.Mutex }
		var (
			once      sync.Once
			lazy      = sync.OnceValue(f)
			inside    guarded
			table     [8]int
			counted   int32
			pool      sync.Pool
			constant  = 1
			shadowed  int
			initially int
		)
		func init() { initially = 1 }
		func f() int {
			shadowed := constant
			shadowed++
			table[0] = 1
			atomic.AddInt32(&counted, 1)
		}`), 0o600))

	got, err := ChangingVariables(root)
	must(t, err)
	if want := []string{"p.counted", "p.inside", "p.lazy", "p.once", "p.table"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A verdict that asks for something is not only a word in a list.
func TestVerdicts_OnVariablesAreCarriedOut(t *testing.T) {
	shared := read(t, woven+"cmd/compile/internal/reflectdata/distgear_packages.go")
	for name, verdict := range verdicts(t, "variables") {
		dot := strings.LastIndex(name, ".")
		pkg, variable := name[:dot], name[dot+1:]

		switch verdict {
		case "eager":
			if !strings.Contains(read(t, woven+pkg+"/distgear.go"), "func init()") {
				t.Errorf("%s is not filled at the start", name)
			}
		case "shared":
			if !regexp.MustCompile(`"` + pkg + `": +\{(\}|.*"` + variable + `")`).MatchString(shared) {
				t.Errorf("%s is not shared", name)
			}
		}
	}
}

func TestVerdicts_OnSystemCallsAreCarriedOut(t *testing.T) {
	// Each case lists calls, and its first line returns their reach or begins a condition.
	got := map[string]string{}
	cases := regexp.MustCompile(`\tcase (.*):\n\t\t(?:return runtime\.DGReaches(\w+)|if )`)
	for _, match := range cases.FindAllStringSubmatch(read(t, woven+"syscall/distgear_reach.go"), -1) {
		reach := strings.ToLower(match[2])
		if reach == "" {
			reach = "depends"
		}
		for call := range strings.SplitSeq(match[1], ", ") {
			got[strings.ToLower(strings.NewReplacer("SYS_", "", "dgSys", "", "_", "").Replace(call))] = reach
		}
	}

	want := map[string]string{}
	for name, verdict := range verdicts(t, "syscalls") {
		if verdict != "arguments" {
			want[strings.ReplaceAll(name, "_", "")] = verdict
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("package syscall has\n%v\nand the verdicts are\n%v", got, want)
	}
}

// verdicts reads a file of testdata. Below a line "[verdict]" stand names, or "package: names".
func verdicts(t *testing.T, file string) map[string]string {
	all, verdict := map[string]string{}, ""
	for line := range strings.Lines(read(t, "testdata/"+file+".txt")) {
		names, prefix := strings.Fields(line), ""
		switch {
		case len(names) == 0 || line[0] == '#':
			continue
		case line[0] == '[':
			verdict = strings.Trim(names[0], "[]")
			continue
		case strings.HasSuffix(names[0], ":"):
			names, prefix = names[1:], strings.TrimSuffix(names[0], ":")+"."
		}

		for _, name := range names {
			all[prefix+name] = verdict
		}
	}
	return all
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
