package ssa

// This file puts a barrier before each small write to memory that another process may have a copy
// of. runtime/distgear_barrier.go explains the barrier, and ssagen/distgear_instructions.go emits it.
//
// It does so after the optimisations, with one operation that keeps all registers. A test and a call
// in the source's place would keep stores from being combined, and make loops spill their variables.

import (
	"internal/buildcfg"
	"slices"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/types"
	"cmd/internal/src"
)

// The table of operations cannot grow, so these take the places of three that no woven program has.
const (
	// OpDGBarrier announces the DGWrite in its Aux, whose bytes count from argument 0 plus AuxInt.
	OpDGBarrier = OpWasmLoweredWB

	// OpDGIndexedBarrier is OpDGBarrier for an element of an array. Argument 1 is the index.
	OpDGIndexedBarrier = OpWasmLoweredMove

	// OpDGStored follows the last store that a barrier has announced, and has no instructions.
	OpDGStored = OpWasmLoweredZero
)

// DGSmallWrite is the size of the greatest write that OpDGBarrier announces. The runtime has it too.
const DGSmallWrite = 64

// A DGWrite is the Aux of a barrier.
type DGWrite struct {
	Bytes uint64 // a bit for each of DGSmallWrite bytes; the first is set
	Scale int16  // of an index: 1, 2, 4 or 8
}

// CanBeAnSSAAux makes DGWrite an Aux.
func (DGWrite) CanBeAnSSAAux() {}

func dgFirstBytes(size int64) uint64 { return ^uint64(0) >> (DGSmallWrite - size) }

// dgLosesVectors says that the slow path does not keep the vector registers. It saves 16 bytes of
// each, which is all that Go uses without the first experiment. The second erases them.
var dgLosesVectors = slices.ContainsFunc(buildcfg.Experiment.Enabled(), func(name string) bool {
	return name == "simd" || name == "runtimesecret"
})

func init() {
	barrier := opInfo{name: "DGBarrier", argLen: 2, clobberFlags: true}
	if buildcfg.GOARCH == "arm64" {
		// Like Go's own barrier it loses the link register and those of the linker's trampolines.
		barrier.reg = regInfo{inputs: opcodeTable[OpARM64LoweredNilCheck].reg.inputs, clobbers: opcodeTable[OpARM64LoweredWB].reg.clobbers}
		if !dgLosesVectors {
			barrier.reg.clobbers = barrier.reg.clobbers.minus(fpRegMaskARM64)
		}
	} else {
		barrier.reg, barrier.needIntTemp = regInfo{inputs: opcodeTable[OpAMD64LoweredNilCheck].reg.inputs}, true
		if dgLosesVectors {
			barrier.reg.clobbers = opcodeTable[OpAMD64LoweredWB].reg.clobbers
		}
	}
	opcodeTable[OpDGBarrier] = barrier

	// Only amd64 uses this one. It takes two general registers, as a conditional move does.
	barrier.name, barrier.argLen, barrier.reg.inputs = "DGIndexedBarrier", 3, opcodeTable[OpAMD64CMOVQEQ].reg.inputs
	opcodeTable[OpDGIndexedBarrier] = barrier

	// Go drops the stores before an endless loop. Without this operation, that loop could not be preempted.
	opcodeTable[OpDGStored] = opInfo{name: "DGStored", argLen: 1, zeroWidth: true, hasSideEffects: true}
}

// DGHasBarriers reports whether a function gets barriers. Those of the standard library that must
// not grow the stack, as between fork and exec, get none.
func DGHasBarriers(fn *ir.Func) bool {
	return reflectdata.DGBarriers() && !fn.ABIWrapper() && !(base.Flag.Std && fn.Pragma&(ir.Nosplit|ir.Norace) != 0)
}

// DGIsPrivate reports whether an address is known to be in private memory, at a state of memory.
func DGIsPrivate(address, memory *Value) bool {
	object := DGObjectOf(address)
	return IsStackAddr(object) || object.Op == OpGetG || dgIsFresh(object, memory)
}

// DGObjectOf returns the pointer from which an address was computed.
func DGObjectOf(address *Value) *Value {
	for {
		switch address.Op {
		case OpOffPtr, OpAddPtr, OpPtrIndex, OpCopy, OpNilCheck:
			address = address.Args[0]
		default:
			return address
		}
	}
}

// dgIsFresh reports whether the object was allocated just now and only written to since, so that
// nothing else can point to it.
func dgIsFresh(object, memory *Value) bool {
	if object.Op != OpSelectN {
		return false
	}
	allocation := object.Args[0]
	if aux, ok := allocation.Aux.(*AuxCall); !ok || aux.Fn != ir.Syms.Newobject {
		return false
	}

	for range 100 {
		switch memory.Op {
		case OpSelectN:
			return memory.Args[0] == allocation
		case OpStore, OpZero, OpMove:
			if written := DGObjectOf(memory.Args[0]); written != object && !IsStackAddr(written) {
				return false
			}
		case OpVarDef:
		default:
			return false
		}
		memory = memory.MemoryArg()
	}
	return false
}

// DGNewBarrier returns the state of memory after a barrier for size bytes at an address.
func DGNewBarrier(b *Block, pos src.XPos, address *Value, size int64, memory *Value) *Value {
	pointer, offset := dgSplitAddress(address)
	barrier := b.NewValue2I(pos.WithNotStmt(), OpDGBarrier, types.TypeMem, offset, pointer, memory)
	barrier.Aux = DGWrite{Bytes: dgFirstBytes(size)}
	return barrier
}

// dgSplitAddress separates an offset that fits into an instruction.
func dgSplitAddress(address *Value) (pointer *Value, offset int64) {
	for address.Op == OpOffPtr && 0 <= address.AuxInt && address.AuxInt < 1<<30-offset {
		address, offset = address.Args[0], offset+address.AuxInt
	}
	return address, offset
}

// dgInsertBarriers runs just before Go inserts the barriers of its collector.
func dgInsertBarriers(f *Func) {
	if !DGHasBarriers(f.fe.Func()) {
		return
	}

	// Barriers make loops longer, and one that comes to cross a cache line can lose a seventh of its speed.
	// Go aligns loops only in functions that a profile names, and uses this mark for nothing else.
	f.IsPgoHot = true

	set := f.newSparseSet(f.NumValues())
	defer f.retSparseSet(set)
	numbers := f.Cache.allocInt32Slice(f.NumValues())
	defer f.Cache.freeInt32Slice(numbers)

	// All blocks are ordered first, because the two tables have no room for new values.
	for _, b := range f.Blocks {
		b.Values = storeOrder(b.Values, set, numbers)
	}

	for _, b := range f.Blocks {
		var last *Value               // the last barrier, if only stores have followed it
		var barriers, stores []*Value // each barrier, and the last store that it announces
		for _, v := range b.Values {
			if v.Op != OpStore && v.Op != OpZero && v.Op != OpMove {
				if v.Type.IsMemory() && v.Op != OpVarDef && v.Op != OpVarLive {
					last = nil
				}
				continue
			}

			// A large write stands between two calls of the runtime already.
			size, memory := dgSizeOfWrite(v), v.MemoryArg()
			switch {
			case size == 0 || size > DGSmallWrite || DGIsPrivate(v.Args[0], memory):
			case last != nil && dgWiden(last, v.Args[0], size):
				stores[len(stores)-1] = v
			default:
				last = DGNewBarrier(b, v.Pos, v.Args[0], size, memory)
				v.SetArg(len(v.Args)-1, last)
				barriers, stores = append(barriers, last), append(stores, v)
			}
		}

		for i, store := range stores {
			dgUseIndex(barriers[i])
			dgAppendStored(store)
		}
	}
}

// dgUseIndex lets the barrier for an element of an array add the index itself, as the store does. The
// element's address would otherwise take an instruction and a register.
func dgUseIndex(barrier *Value) {
	element, memory := barrier.Args[0], barrier.Args[1]
	if element.Op != OpAddPtr || buildcfg.GOARCH != "amd64" {
		return
	}

	array, offset := dgSplitAddress(element.Args[0])
	index, write := element.Args[1], barrier.Aux.(DGWrite)
	write.Scale = 1
	if index.Op == OpLsh64x64 && index.Args[1].Op == OpConst64 && uint64(index.Args[1].AuxInt) <= 3 {
		index, write.Scale = index.Args[0], 1<<index.Args[1].AuxInt
	}

	// Both offsets are below 1<<30, and that of a widened barrier is not negative.
	offset += barrier.AuxInt
	barrier.reset(OpDGIndexedBarrier)
	barrier.AuxInt, barrier.Aux = offset, write
	barrier.AddArg3(array, index, memory)
}

// dgAppendStored puts OpDGStored behind a store. The store's own value becomes that, so that all users
// of its memory follow.
func dgAppendStored(store *Value) {
	moved := store.Block.NewValue0(store.Pos, store.Op, store.Type)
	moved.Aux, moved.AuxInt = store.Aux, store.AuxInt
	moved.AddArgs(store.Args...)

	store.reset(OpDGStored)
	store.Pos = store.Pos.WithNotStmt()
	store.AddArg(moved)
}

func dgSizeOfWrite(v *Value) int64 {
	if v.Op != OpStore {
		return v.AuxInt
	}
	size := v.Aux.(*types.Type).Size()
	if size > DGSmallWrite || size > 16 && !dgLosesVectors && !v.Aux.(*types.Type).IsSlice() {
		v.Fatalf("DistGear does not know stores of %d bytes", size)
	}
	return size
}

// dgWiden lets a barrier announce a later write too, and reports whether that is near enough.
func dgWiden(barrier, address *Value, size int64) bool {
	pointer, offset := dgSplitAddress(address)
	bytes, start := barrier.Aux.(DGWrite).Bytes, min(offset, barrier.AuxInt)
	shift := barrier.AuxInt - start
	if pointer != barrier.Args[0] || offset+size > start+DGSmallWrite || bytes<<shift>>shift != bytes {
		return false
	}
	barrier.AuxInt, barrier.Aux = start, DGWrite{Bytes: bytes<<shift | dgFirstBytes(size)<<(offset-start)}
	return true
}
