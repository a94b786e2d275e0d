package member

// This file is what checkpoints know of open files. A goroutine that has one takes no checkpoint.

import "unsafe"

func saveFile(*layout, unsafe.Pointer) (state []byte, refusal string) {
	return nil, "it has an open file"
}

func restoreFile(*layout, unsafe.Pointer, []byte) (failure string) { return "" }

func abandonFile(*layout, unsafe.Pointer) {}

func refuseDescriptors(*family, []unsafe.Pointer) (refusal string) { return "" }
