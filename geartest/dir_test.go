package geartest_test

import (
	"os"
	"testing"

	"github.com/distgear/distgear/geartest"
)

func TestAlone_LeavesTheProgramsDirectoryUntouched(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("DISTGEAR_DIR", dir)
	geartest.Alone(t, geartest.Nodes{})

	if files, err := os.ReadDir(dir); len(files) > 0 || err != nil {
		t.Errorf("the directory has %v, %v", files, err)
	}
}
