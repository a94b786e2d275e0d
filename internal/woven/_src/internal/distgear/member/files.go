package member

// This file lets goroutines that use files outlive their member.
//
// What changes a file is a call to home, which happens exactly once, so a file that is open for writing is home's.
// To write directly and to repeat the writes after a loss would be quicker. But appending, renaming and O_EXCL
// cannot be repeated, and a member that is cut off would go on writing.
//
// A file that is open for reading stays in the member. An image has its name and position, and package os opens
// it again.

import (
	"internal/distgear/image"
	"internal/distgear/placement"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// These are set by packages internal/poll and os. Each takes an object that begins with a poll.FD.
var (
	SaveDescriptor    func(p unsafe.Pointer) (state []byte, descriptor int, refusal string)
	RestoreDescriptor func(p unsafe.Pointer, state []byte) (isOpen bool)
	AbandonDescriptor func(p unsafe.Pointer)
	SetFileFinalizer  func(p unsafe.Pointer)
)

// saveFile returns what another process needs for a private object with a descriptor.
func saveFile(l *layout, p unsafe.Pointer) (state []byte, refusal string) {
	what := "a file or socket"
	if typeinfo.QualifiedName(l.typ) != "os.file" {
		return nil, "it holds " + what
	}

	state, descriptor, refusal := SaveDescriptor(p)
	if state != nil {
		return state, ""
	}
	if r := openResources[descriptor]; r != nil {
		what = r.what
	}
	return nil, "it holds " + what + refusal
}

// restoreFile runs without the lock. A file that is gone is no failure yet: most are only going to be closed.
func restoreFile(_ *layout, p unsafe.Pointer, state []byte) (failure string) {
	if RestoreDescriptor(p, state) {
		SetFileFinalizer(p)
	}
	return ""
}

// abandonFile closes the file of a goroutine that has moved away. It runs without the lock.
func abandonFile(_ *layout, p unsafe.Pointer) { AbandonDescriptor(p) }

func refuseDescriptors(f *family, _ []unsafe.Pointer) (refusal string) {
	return f.familyOutside.refusal()
}

// FailForLostFile ends the program, whose goroutine needs a file that could not be opened again.
func FailForLostFile(name, cause string) {
	lock()
	fail(image.DescribeCaller() + " uses the file " + name + ", which it had open in another process, and which " + cause)
}

// ChangesAtHome reports whether the caller is to leave a change of files to home, and books the cost if so. The
// caller does not hold the lock.
func ChangesAtHome(bytes int, paths ...string) bool {
	if !FollowsEffects || !Tracked() {
		return false
	}
	lock()
	defer unlock()

	// The call is of no use to a goroutine that it would expose anyway.
	f := currentFamily()
	f.changesForPause = !runtime.DGCheckpoints
	if f.changesForPause || f.tether != "" || f.familyOutside.refusal() != "" {
		return false
	}
	for _, path := range paths {
		if !namesOneFile(path) {
			return false
		}
	}

	processors, goroutines := int64(runtime.DGProcessors()), int64(families.count())
	charge(placement.CostOfFileCall(int64(bytes), Apart, processors, goroutines))
	if pauseIfCostly() {
		return false
	}
	if !Apart {
		currentTask().fileCall = fileCall{runtime.DGNow(), processors, goroutines}
	}
	return true
}

// A fileCall is a change that a goroutine has left to home, or the zero value.
type fileCall struct{ began, processors, goroutines int64 }

// end takes back the credit that the goroutine has earned by waiting, or slow calls would pay for themselves. It
// needs no lock.
func (c *fileCall) end() {
	if c.began != 0 {
		Charge(placement.EarnedBy((runtime.DGNow() - c.began) * c.processors / c.goroutines))
		c.began = 0
	}
}

// namesOneFile reports whether a path means the same file in all processes.
func namesOneFile(path string) bool {
	name, here := paths.Locate("", path)
	return here == "" && !stringslite.HasPrefix(name, "/dev/fd/")
}

// AbsolutePath returns a path by which every process finds the same file, or "". It is not cleaned, since it may
// lead through links. The caller does not hold the lock.
func AbsolutePath(path string) string {
	lock()
	defer unlock()

	switch {
	case !namesOneFile(path):
		return ""
	case stringslite.HasPrefix(path, "/"):
		return path
	}
	return paths.Directory + "/" + path
}

// PrivateDescriptors returns the open poll.FDs of the caller, if no other goroutine can reach them.
func PrivateDescriptors() (wrappers []unsafe.Pointer) {
	withFamily(func(_ *task, f *family) {
		for key, r := range f.held {
			if openResources[key] != r || r.wrapper == 0 || f.live > 1 {
				continue
			}
			if p := image.Pointer(uint64(r.wrapper)); !runtime.DGIsShared(p) {
				wrappers = append(wrappers, p)
			}
		}
	})
	return wrappers
}
