package runtime

// This file announces what a system call may write, as an unseen call. Package syscall knows which
// call reaches how far.

import "unsafe"

// DGReach says which memory of the process a system call writes.
type DGReach uint8

// The reaches. Arguments are counted from 1.
const (
	DGReachesNothing   DGReach = iota
	DGReachesBuffer            // as many bytes as argument 3 says, at argument 2
	DGReachesArguments         // the objects that its arguments point into
	DGReachesVectors           // also the buffers of a list of iovec at argument 2, with its length in 3
	DGReachesMessage           // also the buffers of a msghdr at argument 2
	DGReachesMessages          // also those of a list of mmsghdr at argument 2, with its length in 3
	DGReachesAnything          // it follows pointers in ways that depend on a driver or a request
	DGReachesForEver           // the kernel, or code that the program generates, writes after the call too
)

// dgMostVectors is the kernel's limit for a list of iovec or mmsghdr.
const dgMostVectors = 1024

// dgMessage is the kernel's msghdr. An iovec has the form of a dgWrite.
type dgMessage struct {
	name                 uintptr
	nameSize             uint32
	vectors, vectorCount uintptr
	control              dgWrite
	flags                int32
}

// DGBeforeSyscall reports whether it has begun an unseen call. The stack must not move, because
// arguments may point into it.
//
//go:nosplit
func DGBeforeSyscall(reach DGReach, arguments *[6]uintptr) bool {
	// What a child does between fork and exec is lost anyway.
	gp := getg()
	if reach == DGReachesNothing || gp.stackguard0 == stackFork || gp != gp.m.curg {
		return false
	}

	DGBeginUnseen()
	systemstack(func() { gp.dgAnnounceSyscall(reach, arguments) })
	return true
}

func (gp *g) dgAnnounceSyscall(reach DGReach, arguments *[6]uintptr) {
	list, length := arguments[1], arguments[2]
	if reach == DGReachesBuffer {
		gp.dgAnnounce(dgWrite{list, length})
		return
	}
	for _, argument := range arguments {
		gp.dgAnnounce(dgWrite{argument, DGWholeObject})
	}

	switch reach {
	case DGReachesVectors:
		gp.dgAnnounceVectors(list, length)
	case DGReachesMessage:
		gp.dgAnnounceMessage(list)
	case DGReachesMessages:
		const size = unsafe.Sizeof(dgMessage{}) + 8 // an mmsghdr adds the length that was received
		for i := range min(length, dgMostVectors) {
			gp.dgAnnounceMessage(list + i*size)
		}
	case DGReachesForEver:
		lock(&dgHotLock)
		dgAlwaysAllHot = true
		unlock(&dgHotLock)
		fallthrough
	case DGReachesAnything:
		gp.dgAnnounceAll()
	}
}

func (gp *g) dgAnnounceMessage(address uintptr) {
	if !gp.dgCanRead(address, unsafe.Sizeof(dgMessage{})) {
		gp.dgAnnounceAll()
		return
	}
	message := (*dgMessage)(add(nil, address))
	gp.dgAnnounce(dgWrite{message.name, uintptr(message.nameSize)})
	gp.dgAnnounce(message.control)
	gp.dgAnnounceVectors(message.vectors, message.vectorCount)
}

func (gp *g) dgAnnounceVectors(address, count uintptr) {
	switch {
	case count == 0 || count > dgMostVectors: // the kernel refuses the second
	case !gp.dgCanRead(address, count*unsafe.Sizeof(dgWrite{})):
		gp.dgAnnounceAll()
	default:
		for _, vector := range unsafe.Slice((*dgWrite)(add(nil, address)), count) {
			gp.dgAnnounce(vector)
		}
	}
}

// dgCanRead reports whether a range lies in Go's memory. The kernel answers a wild address with an
// error, where reading it here would end the process.
func (gp *g) dgCanRead(address, size uintptr) bool {
	within := func(low, high uintptr) bool { return low <= address && address < high && size <= high-address }
	if span := spanOfHeap(address); span != nil {
		return within(span.base(), span.limit)
	}
	return within(gp.stack.lo, gp.stack.hi) || within(firstmoduledata.noptrdata, firstmoduledata.end)
}
