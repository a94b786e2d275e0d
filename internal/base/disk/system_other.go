//go:build !linux

package disk

import (
	"errors"
	"os"
)

// residency leaves it to the system to take mapped pages back.
type residency struct{}

func (*residency) open()                              {}
func (*residency) close()                             {}
func (*residency) due() bool                          { return false }
func (*residency) trim(uintptr, int64)                {}
func (*residency) watch(uintptr, int64) (stop func()) { return func() {} }

func reserve(*os.File, int64, int64) error { return errors.ErrUnsupported }

func release(*os.File, int64, int64) {}

func readOrYield(*os.File, []byte, int64) bool { return false }

func readAhead(*os.File, int64, int64) {}

func writableDisk(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && info.IsDir()
}
