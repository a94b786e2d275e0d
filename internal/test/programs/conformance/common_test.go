//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

const sizeOfData = 4<<20 + 1

// writeData returns the line with the sum of a new file in a folder, which is old enough for home to offer it.
func writeData(t *testing.T, folder string, seed byte) (sum string) {
	content := make([]byte, sizeOfData)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(content)
	must(t, os.WriteFile(filepath.Join(folder, "data"), content, 0o600))
	testkit.Elapse(50 * time.Millisecond)
	return fmt.Sprintln(crc32.ChecksumIEEE(content))
}

// wantDataSent checks whether the members have got the file through the hub.
func (r *apartRun) wantDataSent(want bool) {
	r.t.Helper()
	if sent := r.toMembers.Load(); want && sent < sizeOfData || !want && sent > sizeOfData/16 {
		r.fatalf("the members were sent %d bytes for a file of %d", sent, sizeOfData)
	}
}

func TestCommon_MembersReadByThemselves(t *testing.T) {
	t.Parallel()
	for scene, probe := range map[string]string{"readers": "files", "lent": "commands"} {
		r := newApartRun(t, buildProbe(t, woven, probe), scene)
		r.Common = []string{"."}
		sum := writeData(t, r.homeDir, 1)
		if scene == "readers" {
			sum = strings.Repeat(sum, 8)
		}
		r.execute()
		r.wantOutcome(outcome{stdout: sum})
		r.wantDataSent(false)

		if entries, _ := os.ReadDir(r.homeDir); len(entries) != 1 {
			t.Errorf("the folder holds %v", entries)
		}
	}
}

func TestCommon_AnotherFolderIsNotRead(t *testing.T) {
	t.Parallel()
	r := newApartRun(t, buildProbe(t, woven, "files"), "readers")
	r.Common = []string{ownMount}
	writeData(t, r.memberDir, 2)
	sum := writeData(t, r.homeDir, 1)
	r.execute()
	r.wantExit(0)
	r.wantStdout(strings.Repeat(sum, 8))
	r.wantStderr(`^distgear: process \d .* does not have home's directory ` + ownMount + `, so it reads those files through home.*\n$`)
	r.wantDataSent(true)
}

func TestCommon_ChangesAreSeen(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"outside", "mapped"} {
		r := newApartRun(t, buildProbe(t, woven, "commands"), "changes", change)
		r.Common = []string{"."}
		writeData(t, r.homeDir, 1)
		r.execute()
		r.wantOutcome(outcome{stdout: "true\ntrue\n"})

		// No stamp shows a write to a mapping, and no test can make a mount lag. So the file must not have been offered.
		if change == "mapped" {
			r.wantDataSent(true)
		}
	}
}
