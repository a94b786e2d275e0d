package hub

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestSupplies_DiskProblems(t *testing.T) {
	const MiB, GiB = 1 << 20, 1 << 30
	for disk, want := range map[ledger.DiskUse]string{
		{Used: MiB, Free: GiB}:           "",
		{Used: 55 * GiB, Free: 45 * GiB}: "",
		{Used: 65 * GiB, Free: 35 * GiB}: "warning",
		{Used: 72 * GiB, Free: 28 * GiB}: "critical", // the store stops at three quarters
		{Used: MiB, Free: 200 * MiB}:     "warning",
		{Used: MiB, Free: 20 * MiB}:      "critical",
	} {
		var got string
		for _, p := range diskProblems(&disk) {
			got += map[bool]string{true: "warning", false: "critical"}[p.Warning]
		}
		if got != want {
			t.Errorf("%+v: %q, want %q", disk, got, want)
		}
	}
}

func TestSupplies_HubWarnsOfItsDisk(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("it needs sparse files; run it on Linux with:", testkit.Command(t))
	}
	dir := t.TempDir()
	sparse, err := os.Create(filepath.Join(dir, "sparse"))
	if err != nil {
		t.Fatal(err)
	}
	defer sparse.Close()
	if err := sparse.Truncate(4 * measureDisk(dir).Free); err != nil {
		t.Fatal(err)
	}

	h := startInstancesTogether(t, Config{Dir: dir})[0]
	testkit.Eventually(t, "the hub reports its disk", func() bool {
		status := h.status(t.Context(), nil)
		disk := status.Supplies[0].Disk
		return disk != nil && disk.Used > disk.Free && slices.ContainsFunc(status.Problems, func(p ledger.Problem) bool { return p.Kind == "disk" })
	})
}
