package cli

// These tests need root, like the others with this tag.

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestRoot_BuiltFile(t *testing.T) {
	testkit.InStep(t, "machines", "it needs root")
	file := filepath.Join(t.TempDir(), "counter")
	startBackground(t, nil, "distgear", "build", "-C", "testdata/counter", "-buildvcs=false", "-o", file).expect(0)
	env := startHubOfCopies(t)

	t.Run("with privileges it does not ignore its hub", func(t *testing.T) {
		// Linux marks this start as it marks that of a file with a capability, and the file system has no say in it.
		privileged := []string{"setpriv", "--rgid=65534", "--keep-groups", file}
		startBackground(t, env, privileged...).expect(3, "DISTGEAR_HUB is set", "setcap", "ambient capabilities")
		startBackground(t, []string{"DISTGEAR_STATE=counter"}, privileged...).expect(3, "DISTGEAR_STATE is set", "setcap")
		startBackground(t, []string{"DISTGEAR_MEMORY=64MiB"}, privileged...).expect(0, "paged and memory have no effect", "start 1")
		startBackground(t, nil, privileged...).expectOnly(0, `start 1 [] ""`)
	})

	// Each PID namespace has its own value. Linux before 6.3 has none, and refuses the flag that it calls for.
	const setting = "/proc/sys/vm/memfd_noexec"
	startWith := func(t *testing.T, value string) *background {
		const script = `[ ! -e "$1" ] || echo "$2" >"$1" && exec "$0"`
		return startBackground(t, env, "unshare", "--pid", "--kill-child", "--mount-proc", "sh", "-c", script, file, setting, value)
	}
	t.Run("memfd_noexec", func(t *testing.T) {
		startWith(t, "1").expect(0, `no state "counter" yet`, "start 1")
		if _, err := os.Stat(setting); err == nil {
			startWith(t, "2").expect(3, "vm.memfd_noexec")
		}
	})
}
