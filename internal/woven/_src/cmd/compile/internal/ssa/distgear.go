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

// OpDGBarrier announces a write to the DGBytes in its Aux, which count from argument 0 plus AuxInt.
// The table of operations cannot grow, so it takes the place of one that no woven program has.
const OpDGBarrier = OpWasmLoweredWB

// DGSmallWrite is the size of the greatest write that OpDGBarrier announces. The runtime has it too.
const DGSmallWrite = 64

// DGBytes has a bit for each of DGSmallWrite bytes. The first is set.
type DGBytes uint64

// CanBeAnSSAAux makes DGBytes an Aux.
func (DGBytes) CanBeAnSSAAux() {}

func dgFirstBytes(size int64) DGBytes { return ^DGBytes(0) >> (DGSmallWrite - size) }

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
			barrier.reg.clobbers = dgWithout(barrier.reg.clobbers, fpRegMaskARM64)
		}
	} else {
		barrier.reg, barrier.needIntTemp = regInfo{inputs: opcodeTable[OpAMD64LoweredNilCheck].reg.inputs}, true
		if dgLosesVectors {
			barrier.reg.clobbers = opcodeTable[OpAMD64LoweredWB].reg.clobbers
		}
	}
	opcodeTable[OpDGBarrier] = barrier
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
	barrier.Aux = dgFirstBytes(size)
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
	set := f.newSparseSet(f.NumValues())
	defer f.retSparseSet(set)
	numbers := f.Cache.allocInt32Slice(f.NumValues())
	defer f.Cache.freeInt32Slice(numbers)

	// All blocks are ordered first, because the two tables have no room for new values.
	for _, b := range f.Blocks {
		b.Values = storeOrder(b.Values, set, numbers)
	}

	for _, b := range f.Blocks {
		var last *Value // the last barrier, if only stores have followed it
		for _, v := range b.Values {
			if v.Op != OpStore && v.Op != OpZero && v.Op != OpMove {
				if v.Type.IsMemory() && v.Op != OpVarDef && v.Op != OpVarLive {
					last = nil
				}
				continue
			}

			// A large write stands between two calls of the runtime already.
			size, memory := dgSizeOfWrite(v), v.MemoryArg()
			if size == 0 || size > DGSmallWrite || DGIsPrivate(v.Args[0], memory) || last != nil && dgWiden(last, v.Args[0], size) {
				continue
			}
			last = DGNewBarrier(b, v.Pos, v.Args[0], size, memory)
			v.SetArg(len(v.Args)-1, last)
		}
	}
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
	bytes, start := barrier.Aux.(DGBytes), min(offset, barrier.AuxInt)
	shift := barrier.AuxInt - start
	if pointer != barrier.Args[0] || offset+size > start+DGSmallWrite || bytes<<shift>>shift != bytes {
		return false
	}
	barrier.AuxInt, barrier.Aux = start, bytes<<shift|dgFirstBytes(size)<<(offset-start)
	return true
}
