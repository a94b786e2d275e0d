package runtime

// This file announces what a system call may write, as an unseen call, and fetches the absent chunks
// that it may use. Package syscall knows which call reaches how far.

import "unsafe"

// DGReach says which memory of the process a system call writes, or which it uses at all.
type DGReach uint8

// The reaches. Arguments are counted from 1.
const (
	DGReachesNothing     DGReach = iota
	DGReachesBuffer              // as many bytes as argument 3 says, at argument 2
	DGReachesFirstBuffer         // as many bytes as argument 2 says, at argument 1
	DGReachesDatagram            // what DGReachesBuffer does, and the objects that arguments 5 and 6 point into
	DGReachesArguments           // the objects that its arguments point into
	DGReachesVectors             // also the buffers of a list of iovec at argument 2, with its length in 3
	DGReachesMessage             // also the buffers of a msghdr at argument 2
	DGReachesMessages            // also those of a list of mmsghdr at argument 2, with its length in 3
	DGReachesAnything            // it follows pointers in ways that depend on a driver or a request
	DGReachesForEver             // the kernel, or code that the program generates, writes after the call too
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
	// What a child does between fork and exec is lost anyway. Its last call does not return, and would stay
	// open in the parent, which could take no more checkpoints.
	gp := getg()
	if reach == DGReachesNothing || gp.dg.forks || gp != gp.m.curg {
		return false
	}

	DGBeginUnseen()
	systemstack(func() { gp.dgAnnounceSyscall(reach, arguments) })
	return true
}

func (gp *g) dgAnnounceSyscall(reach DGReach, arguments *[6]uintptr) {
	if reach == DGReachesForEver {
		lock(&dgHotLock)
		dgAlwaysAllHot = true
		unlock(&dgHotLock)
	}
	if !gp.dgEachReached(reach, arguments, func(w dgWrite) { gp.dgAnnounce(w) }) {
		gp.dgAnnounceAll()
	}
}

// DGFetchForSyscall fetches the absent chunks that a system call reaches. The stack does not move.
//
//go:nosplit
func DGFetchForSyscall(reach DGReach, arguments *[6]uintptr) {
	gp := getg()
	if gp.dg.forks {
		return
	}

	var ok bool
	systemstack(func() {
		ok = true
		if !gp.dgEachReached(reach, arguments, func(w dgWrite) { ok = ok && dgFetchRange(w.start, w.size) }) {
			ok = dgFetchAll(reach == DGReachesForEver)
		}
	})
	if !ok {
		dgAwaitEnd()
	}
}

// dgEachReached visits the memory that a system call reaches, and reports false if there may be more.
func (gp *g) dgEachReached(reach DGReach, arguments *[6]uintptr, visit func(dgWrite)) (complete bool) {
	list, length := arguments[1], arguments[2]
	switch reach {
	case DGReachesNothing:
		return true
	case DGReachesFirstBuffer:
		visit(dgWrite{arguments[0], arguments[1]})
		return true
	case DGReachesDatagram:
		visit(dgWrite{arguments[4], DGWholeObject})
		visit(dgWrite{arguments[5], DGWholeObject})
		fallthrough
	case DGReachesBuffer:
		visit(dgWrite{list, length})
		return true
	}

	for _, argument := range arguments {
		visit(dgWrite{argument, DGWholeObject})
	}
	switch reach {
	case DGReachesVectors:
		return gp.dgEachVector(list, length, visit)
	case DGReachesMessage:
		return gp.dgEachOfMessage(list, visit)
	case DGReachesMessages:
		const size = unsafe.Sizeof(dgMessage{}) + 8 // an mmsghdr adds the length that was received
		for i := range min(length, dgMostVectors) {
			if !gp.dgEachOfMessage(list+i*size, visit) {
				return false
			}
		}
		return true
	}
	return reach == DGReachesArguments
}

func (gp *g) dgEachOfMessage(address uintptr, visit func(dgWrite)) (complete bool) {
	if !gp.dgCanRead(address, unsafe.Sizeof(dgMessage{})) {
		return false
	}
	message := (*dgMessage)(add(nil, address))
	visit(dgWrite{message.name, uintptr(message.nameSize)})
	visit(message.control)
	return gp.dgEachVector(message.vectors, message.vectorCount, visit)
}

func (gp *g) dgEachVector(address, count uintptr, visit func(dgWrite)) (complete bool) {
	if count == 0 || count > dgMostVectors { // the kernel refuses the second
		return true
	}
	if !gp.dgCanRead(address, count*unsafe.Sizeof(dgWrite{})) {
		return false
	}
	for _, vector := range unsafe.Slice((*dgWrite)(add(nil, address)), count) {
		visit(vector)
	}
	return true
}

// dgCanRead reports whether a range lies in Go's memory. The kernel answers a wild address with an
// error, where reading it here would end the process.
func (gp *g) dgCanRead(address, size uintptr) bool {
	within := func(low, high uintptr) bool { return low <= address && address < high && size <= high-address }
	if span := dgSpanOfHeap(address); span != nil {
		return within(span.base(), span.limit)
	}
	return within(gp.stack.lo, gp.stack.hi) || within(min(firstmoduledata.noptrdata, firstmoduledata.data), firstmoduledata.end)
}
