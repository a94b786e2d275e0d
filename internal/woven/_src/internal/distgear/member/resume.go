package member

// This file turns a goroutine into the one that capture.go has written.

import (
	"internal/abi"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/narrow"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A filePart is a private object with a descriptor.
type filePart struct {
	layout  *layout
	address unsafe.Pointer
	saved   []byte
}

type fileParts []filePart

func (files fileParts) addresses() (addresses []unsafe.Pointer) {
	for _, f := range files {
		addresses = append(addresses, f.address)
	}
	return addresses
}

// abandon closes the files of a goroutine that has moved. The caller does not hold the lock.
func (files fileParts) abandon() {
	for _, f := range files {
		abandonFile(f.layout, f.address)
	}
}

// takeCapturedFiles returns the files of the latest checkpoint in this process.
func takeCapturedFiles() (files fileParts) {
	files, capturing.files = capturing.files, nil
	return files
}

// A resumption is a goroutine that is being rebuilt.
type resumption struct {
	protocol.Reader
	frames runtime.DGFrames
	parts  []unsafe.Pointer
	files  fileParts

	finishers []func() // these need all slots
}

// resume does not return: the goroutine goes on behind its checkpoint, with the lock held. It may release the lock
// before, to open files. former are the files that the goroutine has had in this process.
func resume(from state, former fileParts) {
	r := &resumption{Reader: protocol.Reader{Rest: from.frames}}
	r.readFrames()
	for kind := r.Byte(); kind != partEnd; kind = r.Byte() {
		r.parts = append(r.parts, r.readPart(kind))
	}
	for len(r.Rest) > 0 {
		r.readSlot(from.shared)
	}
	for _, finish := range r.finishers {
		finish()
	}

	if len(r.files) > 0 {
		r.reopenFiles(former)
	}
	runtime.DGResume(&r.frames)
}

func (r *resumption) readRaw(to unsafe.Pointer, size uintptr) {
	r.Rest = r.Rest[copy(lite.BytesAt(to, size), r.Rest[:size]):]
}

func (r *resumption) readFrames() {
	f := &r.frames
	f.StackWords, f.PC, f.BP = uintptr(r.Uint()), uintptr(r.Uint()), uintptr(r.Uint())
	f.Kinds = append(f.Kinds, r.Bytes()...)
	f.Words, f.Pointers = make([]uintptr, len(f.Kinds)), make([]unsafe.Pointer, len(f.Kinds))
	r.readRaw(unsafe.Pointer(&f.Words[0]), uintptr(len(f.Words))*wordSize)

	for i, kind := range f.Kinds {
		if kind == runtime.DGPointer {
			f.Pointers[i] = image.Pointer(uint64(f.Words[i]))
		}
	}
	r.parts = append(r.parts, unsafe.Pointer(&f.Pointers[0]))
}

func (r *resumption) readPart(kind byte) unsafe.Pointer {
	if kind == partTimer {
		var saved runtime.DGTimer
		copy(lite.BytesAt(unsafe.Pointer(&saved), unsafe.Sizeof(saved)), r.Bytes())
		return saved.Restore()
	}

	t, size := (*abi.Type)(image.Pointer(r.Uint())), uintptr(r.Uint())
	if kind == partChannel {
		channel, part, n, closed := runtime.DGMakeChannel(t, int(size)), r.Uint(), int(r.Uint()), r.Bool()
		r.finishers = append(r.finishers, func() { runtime.DGFillChannel(channel, r.parts[part], n, closed) })
		return channel
	}
	if kind == partMap {
		header := runtime.DGNew(mapHeaderType(), size)
		r.readRaw(header, size)
		runtime.DGTagMap((*runtime.DGMapType)(unsafe.Pointer(t)), (*maps.Map)(header))
		if hashesAddresses(t) {
			r.finishers = append(r.finishers, func() { fillAgain((*maps.Map)(header)) })
		}
		return header
	}

	p := runtime.DGNew(t, size)
	if kind == partNumbers {
		r.Rest = narrow.Read(lite.BytesAt(p, size), r.Rest)
		return p
	}

	r.readRaw(p, size)
	if kind == partFile {
		r.files = append(r.files, filePart{layoutOf(t), p, append([]byte(nil), r.Bytes()...)})
	}
	return p
}

func (r *resumption) readSlot(shared []unsafe.Pointer) {
	part, offset := r.Uint(), r.Uint()
	if part == 0 {
		r.frames.Kinds[offset/wordSize] = runtime.DGPointer
	}

	word := (*unsafe.Pointer)(unsafe.Add(r.parts[part], offset))
	switch kind, first, second := r.Byte(), r.Uint(), r.Uint(); kind {
	case slotPart:
		*word = unsafe.Add(r.parts[first], second)
	case slotShared:
		*word = shared[first]
	case slotMethods:
		*word = unsafe.Pointer(runtime.DGMethodTable((*abi.InterfaceType)(shared[first]), (*abi.Type)(shared[second])))
	case slotChannel:
		*word = runtime.DGChannelOf(r.parts[first])
	}
}

// fillAgain gives new tables to a map whose keys have other hashes here.
// To list the entries of the old ones needs no hash.
func fillAgain(header *maps.Map) {
	t, fresh := (*runtime.DGMapType)(unsafe.Pointer(runtime.DGFind(unsafe.Pointer(header)).Type)), maps.NewEmptyMap()
	lite.EachEntry(t, header, func(key, element unsafe.Pointer) {
		runtime.DGCopy(t.Elem, runtime.DGMapAssign(t, fresh, key), element, 1)
	})
	fresh.DG = header.DG
	*header = *fresh
}

func (r *resumption) reopenFiles(former fileParts) {
	t := currentTask()
	t.isRebuilt = true
	unlock()

	former.abandon()
	for _, f := range r.files {
		if failure := restoreFile(f.layout, f.address, f.saved); failure != "" {
			lock()
			fail(t.site.name + " cannot resume in another process: " + failure)
		}
	}
	lock()
	t.isRebuilt = false
}
