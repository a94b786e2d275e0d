package cloud

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// insideVar marks the process that TestRun starts.
const insideVar = "CLOUD_TEST_INSIDE"

var slow = Conditions{Sync: 200 * time.Millisecond, RoundTrip: 10 * time.Millisecond}

func TestRun(t *testing.T) {
	if os.Getenv(insideVar) != "" {
		checkDelays(t)
		return
	}
	if _, err := exec.LookPath("ip"); err != nil || os.Getuid() != 0 {
		t.Skip("it needs root and iproute2: sudo go test ./cloud")
	}

	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestRun$")
	cmd.Env, cmd.Stdout = append(os.Environ(), insideVar+"=1"), t.Output()
	if err := Run(cmd, slow); err != nil {
		t.Fatal(err)
	}
}

func checkDelays(t *testing.T) {
	t.Helper()
	far, err := MeasureRoundTrip(t.Context(), "127.0.0.1")
	if err != nil || far < slow.RoundTrip {
		t.Errorf("a round trip took %v, %v; want at least %v", far, err, slow.RoundTrip)
	}
	near, err := MeasureRoundTrip(t.Context(), Nearby)
	if err != nil || near >= far/2 {
		t.Errorf("a round trip to %s took %v, %v; want less than one way to 127.0.0.1", Nearby, near, err)
	}

	began := time.Now()
	f, err := os.OpenFile(filepath.Join(t.TempDir(), "log"), os.O_CREATE|os.O_WRONLY|os.O_SYNC, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < 2*slow.Sync {
		t.Errorf("an open with O_SYNC and a sync took %v, want at least %v", took, 2*slow.Sync)
	}
}
