package cli

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

const qemu = "qemu-aarch64-static"

// TestCross_Architectures builds on amd64 for arm64, and with the agent of that file for amd64 again.
// Only distgear is emulated: the go command that it starts is this machine's.
func TestCross_Architectures(t *testing.T) {
	testkit.InStep(t, "cross", "it needs qemu")
	forARM := filepath.Join(t.TempDir(), "stay")
	startBackground(t, []string{"GOARCH=arm64"}, "distgear", "build", "-o", forARM, stay).expect(0, "building for linux/arm64\n")
	startBackground(t, nil, qemu, forARM).expect(0, "processes: 1\n")

	laptop := extractAgent(t, forARM)
	startBackground(t, nil, qemu, laptop, "version").expect(0, "for linux/arm64")

	_, hub := serve(t)
	startAtHub := func(t *testing.T, file string, env ...string) *background {
		return startBackground(t, append(env, "PATH=", "DISTGEAR_HUB="+hub, "DISTGEAR_CLUSTER=test"), file)
	}

	t.Run("a built file needs no distgear on its machine", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "stay")
		startBackground(t, nil, qemu, laptop, "build", "-spread", "all", "-o", file, stay).expect(0)

		member := startAtHub(t, file, "DISTGEAR_ROLE=member")
		startAtHub(t, file, "DISTGEAR_ROLE=home", "DISTGEAR_MEMBERS=1").expect(0, "processes: 2\n")
		member.expect(0)
	})

	t.Run("a job has its host's platform", func(t *testing.T) {
		// This ssh gives each host a shell on this machine, and a home folder of its own.
		const ssh = `#!/bin/sh
[ "$1" != -G ] || exit 0
while [ "$1" != -- ]; do shift; done
mkdir -p "$0-$2" && cd "$0-$2" && exec env -i HOME="$PWD" PATH="${0%/*}:/usr/bin:/bin" sh
`
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "ssh"), []byte(ssh), 0o700); err != nil {
			t.Fatal(err)
		}
		env := []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "XDG_STATE_HOME=" + dir, "DISTGEAR_JOBS=", "GOOS=darwin", "GOARCH=arm64"}

		startBackground(t, env, qemu, laptop, "run", "-at", "a.invalid", "-hosts", "b.invalid", "-name", "far", "-detach", "-spread", "all", stay).expect(0)
		startBackground(t, env, qemu, laptop, "attach", "a.invalid/far").expect(0, "processes: 2\n")
	})

	t.Run("a build goes on without an agent", func(t *testing.T) {
		laptop, file := extractAgent(t, forARM), filepath.Join(t.TempDir(), "stay")
		if err := os.Symlink("/bin/sh", laptop+"-linux-amd64"); err != nil {
			t.Fatal(err)
		}

		startBackground(t, nil, qemu, laptop, "build", "-o", file, stay).expect(0, "only where distgear is on the PATH", "remove that file")
		startBackground(t, nil, file).expect(0, "processes: 1\n")
		startAtHub(t, file).expect(3, "needs the command distgear on PATH")
	})
}

// extractAgent writes the agent of a built file into a new folder. Package bundle has the layout.
func extractAgent(t *testing.T, built string) (path string) {
	t.Helper()
	content, err := os.ReadFile(built)
	if err != nil {
		t.Fatal(err)
	}
	trailer := content[len(content)-32:]
	agent := content[binary.LittleEndian.Uint64(trailer[8:]):binary.LittleEndian.Uint64(trailer[16:])]

	path = filepath.Join(t.TempDir(), "distgear")
	if err := os.WriteFile(path, agent, 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}
