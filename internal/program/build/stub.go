package build

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/distgear/distgear/internal/woven"
)

// plainStub returns the file to add to the standard library in goroot for the plain part.
func plainStub(goroot string) (path string, source []byte) {
	const syscalls, syscallsBefore126 = "internal/runtime/syscall/linux", "internal/runtime/syscall"

	text := woven.Stub()
	if _, err := os.Stat(filepath.Join(goroot, "src", syscalls)); err != nil {
		text = strings.Replace(text, syscalls, syscallsBefore126, 1)
	}
	return filepath.Join(goroot, "src", "runtime", "zdistgear.go"), []byte(text)
}
