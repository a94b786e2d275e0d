package ssagen

// This file emits the instructions of ssa.OpDGBarrier:
//
//	if dgCards[uint32(address)>>dgCardShift]&g.dg.stopsAt != 0 {
//		g.dg.store = dgStore{address, bytes}
//		dgBeforeStore()
//	}
//
// A goroutine can be preempted before the first instruction, so every loop has such a place, and then
// not until it has stored. The slow paths lie behind the function's code, and keep the registers.

import (
	"cmd/compile/internal/base"
	"cmd/compile/internal/ssa"
	"cmd/internal/obj"
	"cmd/internal/obj/arm64"
	"cmd/internal/obj/x86"
	"cmd/internal/sys"
)

// A dgSlowPath is still to be emitted.
type dgSlowPath struct {
	barrier      *ssa.Value
	branch, next *obj.Prog
}

func dgRegister(register int16) obj.Addr { return obj.Addr{Type: obj.TYPE_REG, Reg: register} }
func dgNumber(n int64) obj.Addr          { return obj.Addr{Type: obj.TYPE_CONST, Offset: n} }

func dgMemory(register int16, offset int64) obj.Addr {
	return obj.Addr{Type: obj.TYPE_MEM, Reg: register, Offset: offset}
}

func dgSymbol(kind obj.AddrType, name string, abi obj.ABI) obj.Addr {
	return obj.Addr{Type: kind, Name: obj.NAME_EXTERN, Sym: base.PkgLinksym("runtime", name, abi)}
}

func (s *State) dgEmit(as obj.As, from, to obj.Addr) *obj.Prog {
	p := s.Prog(as)
	p.From, p.To = from, to
	return p
}

// dgGenValue stands in for SSAGenValue.
func (arch *ArchInfo) dgGenValue(s *State, v *ssa.Value) {
	if v.Op == ssa.OpDGStored {
		return
	}
	if v.Op != ssa.OpDGBarrier && v.Op != ssa.OpDGIndexedBarrier {
		arch.SSAGenValue(s, v)
		return
	}

	var branch *obj.Prog
	if arch.LinkArch.Family == sys.ARM64 {
		branch = s.dgTestCardARM64(v)
	} else {
		branch = s.dgTestCardAMD64(v)
	}
	s.dgSlowPaths = append(s.dgSlowPaths, dgSlowPath{v, branch, s.pp.Next})
}

// dgAddressAMD64 returns the operand for the first byte that a barrier announces.
func dgAddressAMD64(v *ssa.Value) obj.Addr {
	address := dgMemory(v.Args[0].Reg(), v.AuxInt)
	if v.Op == ssa.OpDGIndexedBarrier {
		address.Index, address.Scale = v.Args[1].Reg(), v.Aux.(ssa.DGWrite).Scale
	}
	return address
}

func (s *State) dgTestCardAMD64(v *ssa.Value) (branch *obj.Prog) {
	const g = x86.REG_R14
	if s.ABI != obj.ABIInternal {
		s.dgEmit(x86.AMOVQ, dgMemory(x86.REG_TLS, 0), dgRegister(g))
	}

	temporary, state := dgRegister(v.RegTmp()), dgSymbol(obj.TYPE_MEM, "dgCards", obj.ABI0)
	state.Index, state.Scale = v.RegTmp(), 1
	s.dgEmit(x86.ALEAL, dgAddressAMD64(v), temporary)
	s.pp.NextUnsafe = true
	s.dgEmit(x86.ASHRL, dgNumber(dgCardShift), temporary)
	s.dgEmit(x86.AMOVBLZX, state, temporary)
	s.dgEmit(x86.ATESTB, temporary, dgMemory(g, dgStopsOffset))
	return s.dgEmit(x86.AJNE, obj.Addr{}, obj.Addr{Type: obj.TYPE_BRANCH})
}

// dgTestCardARM64 leaves the address in R16.
func (s *State) dgTestCardARM64(v *ssa.Value) (branch *obj.Prog) {
	const g, address, card, other = arm64.REGG, arm64.REG_R16, arm64.REG_R17, arm64.REG_R30
	s.dgEmit(arm64.AADD, dgNumber(v.AuxInt), dgRegister(address)).Reg = v.Args[0].Reg()
	s.pp.NextUnsafe = true
	s.dgEmit(arm64.ALSRW, dgNumber(dgCardShift), dgRegister(card)).Reg = address
	s.dgEmit(arm64.AMOVD, dgSymbol(obj.TYPE_ADDR, "dgCards", obj.ABI0), dgRegister(other))
	s.dgEmit(arm64.AMOVBU, obj.Addr{Type: obj.TYPE_MEM, Reg: other, Index: card}, dgRegister(card))
	s.dgEmit(arm64.AMOVBU, dgMemory(g, dgStopsOffset), dgRegister(other))
	s.dgEmit(arm64.ATSTW, dgRegister(other), obj.Addr{}).Reg = card
	return s.dgEmit(arm64.ABNE, obj.Addr{}, obj.Addr{Type: obj.TYPE_BRANCH})
}

// dgEmitSlowPaths follows the last instruction of a function.
func (s *State) dgEmitSlowPaths() {
	s.pp.NextUnsafe = true
	for _, path := range s.dgSlowPaths {
		v := path.barrier
		bytes := dgNumber(int64(v.Aux.(ssa.DGWrite).Bytes))
		s.SetPos(v.Pos)
		path.branch.To.SetTarget(s.pp.Next)

		if Arch.LinkArch.Family == sys.ARM64 {
			s.dgEmit(arm64.AMOVD, dgRegister(arm64.REG_R16), dgMemory(arm64.REGG, dgStoreOffset))
			s.dgEmit(arm64.AMOVD, bytes, dgRegister(arm64.REG_R16))
			s.dgEmit(arm64.AMOVD, dgRegister(arm64.REG_R16), dgMemory(arm64.REGG, dgStoreOffset+8))
		} else {
			temporary := dgRegister(v.RegTmp())
			s.dgEmit(x86.ALEAQ, dgAddressAMD64(v), temporary)
			s.dgEmit(x86.AMOVQ, temporary, dgMemory(x86.REG_R14, dgStoreOffset))
			s.dgEmit(x86.AMOVQ, bytes, temporary)
			s.dgEmit(x86.AMOVQ, temporary, dgMemory(x86.REG_R14, dgStoreOffset+8))
		}
		s.dgEmit(obj.ACALL, obj.Addr{}, dgSymbol(obj.TYPE_MEM, "dgBeforeStore", obj.ABIInternal))
		s.dgEmit(obj.AJMP, obj.Addr{}, obj.Addr{Type: obj.TYPE_BRANCH}).To.SetTarget(path.next)
	}
}
