//go:build !linux || arm

package disk

import "os"

func writeSlabs(*os.File, []int64) {}
