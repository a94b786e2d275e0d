//go:build linux && (amd64 || arm64)

package toolchain

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The rules by which members send system calls to home fit the Go at hand: its package syscall, and
// the copy of golang.org/x/sys/unix that comes with it.
func TestRules_CoverEveryCallWithAPath(t *testing.T) {
	notPaths := strings.Fields("add_key delete_module finit_module fsconfig fsopen init_module kexec_file_load keyctl memfd_create reboot request_key")

	source := string(libraryFiles()["syscall/distgear_rules.go"])
	rules := map[string]map[string]string{} // the numbers, by name and architecture
	for _, rule := range regexp.MustCompile(`add(?:Special)?\("(\w+)", (\w+), (\w+),`).FindAllStringSubmatch(source, -1) {
		rules[rule[1]] = map[string]string{"amd64": rule[2], "arm64": rule[3]}
	}
	last, err := strconv.Atoi(regexp.MustCompile(`dgLastCall = (\d+)`).FindStringSubmatch(source)[1])
	must(t, err)

	root := find(t).Root
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, "src", name))
		must(t, err)
		return strings.ReplaceAll(string(text), "SYS_FSTATAT", "SYS_NEWFSTATAT") // its name on arm64
	}
	const unix = "cmd/vendor/golang.org/x/sys/unix/"

	for _, arch := range []string{"amd64", "arm64"} {
		numbers := map[string]string{}
		for _, call := range regexp.MustCompile(`SYS_(\w+) += (\d+)`).FindAllStringSubmatch(read(unix+"zsysnum_linux_"+arch+".go"), -1) {
			numbers[strings.ToLower(call[1])] = call[2]
			if n, _ := strconv.Atoi(call[2]); n > last {
				t.Errorf("the system call %s is new: give it a rule if it takes a path or a file, and raise dgLastCall", call[1])
			}
		}
		for name, rule := range rules {
			// Recent calls have one number on all architectures, and an older Go does not know them.
			if n, _ := strconv.Atoi(rule[arch]); rule[arch] != cmp.Or(numbers[name], "no") && (n < 450 || numbers[name] != "") {
				t.Errorf("%s has the number %s on %s, want %q", name, rule[arch], arch, numbers[name])
			}
		}

		withStrings := 0
		generated := read(unix+"zsyscall_linux.go") + read(unix+"zsyscall_linux_"+arch+".go") + read("syscall/zsyscall_linux_"+arch+".go")
		for function := range strings.SplitSeq(generated, "\nfunc ") {
			call := regexp.MustCompile(`\(SYS_(\w+)`).FindStringSubmatch(function)
			if call == nil || !strings.Contains(function, "BytePtrFromString") {
				continue
			}
			withStrings++
			if name := strings.ToLower(call[1]); rules[name] == nil && !slices.Contains(notPaths, name) {
				t.Errorf("the system call %s takes a string and has no rule", name)
			}
		}
		if withStrings < 50 {
			t.Errorf("found only %d calls with strings on %s: has the form of the generated files changed?", withStrings, arch)
		}
	}
}
