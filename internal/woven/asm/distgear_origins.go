package asm

// This file follows the words of the arguments through the registers, to the addresses of stores.
// What passes through memory or a vector register may come from anywhere.

// dgOrigins has, for each register, the words on which its value may depend.
type dgOrigins [dgRegisterCount]DGWords

// writtenWords returns the words from which the address of a store may be computed.
func (f *dgFunction) writtenWords() (written DGWords) {
	before := make([]*dgOrigins, len(f.steps))
	var pending []int
	reach := func(i int, origins dgOrigins) {
		if known := before[i]; known != nil {
			for register := range origins {
				origins[register] |= known[register]
			}
			if origins == *known {
				return
			}
		}
		before[i] = &origins
		pending = append(pending, i)
	}

	var atEntry dgOrigins
	for register := range atEntry {
		atEntry[register] = DGAnything
	}
	reach(0, atEntry)

	// Origins only grow, so this ends. No step falls off the end: the last one returns or jumps.
	for len(pending) > 0 {
		i := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		step, origins := &f.steps[i], *before[i]

		if step.hasDestination() && step.destination().kind == dgMemory {
			words := origins.ofAddress(step.destination())
			if words == 0 { // an address that the code has made up
				return DGAnything
			}
			written |= words
		}

		f.followOrigins(step, &origins)
		if step.effect == dgBranches || step.effect == dgJumps {
			reach(step.target, origins)
		}
		if step.effect != dgJumps && step.effect != dgReturns {
			reach(i+1, origins)
		}
	}
	return written
}

// followOrigins applies a step to the registers.
func (f *dgFunction) followOrigins(s *dgStep, origins *dgOrigins) {
	var words DGWords
	switch {
	case s.clearsRegister():
	case s.effect == dgReplaces:
		words = f.originsOfValue(s.operands[0], origins)
	case s.effect == dgAddresses:
		words = origins.ofAddress(s.operands[0])
	case s.effect == dgCombines:
		for _, o := range s.operands {
			words |= f.originsOfValue(o, origins)
		}
	default:
		words = DGAnything
	}

	for _, register := range s.changedRegisters() {
		origins[register] = words
	}
}

func (s *dgStep) clearsRegister() bool {
	return dgIsAmong(s.word, "XORQ XORL") && s.operands[0].kind == dgRegister && s.operands[0] == s.destination()
}

func (s *dgStep) changedRegisters() (registers []int) {
	if s.hasDestination() && s.destination().kind == dgRegister {
		return []int{s.destination().base}
	}
	if s.effect != dgMultiplies {
		return nil
	}
	for _, o := range s.operands {
		if o.kind == dgRegister {
			registers = append(registers, o.base)
		}
	}
	return append(registers, dgAX, dgDX)
}

func (f *dgFunction) originsOfValue(o dgOperand, origins *dgOrigins) DGWords {
	switch {
	case o.kind == dgConstant:
		return 0
	case o.kind == dgRegister:
		return origins[o.base]
	case o.kind == dgArgument && o.words(8)&f.overwritten == 0:
		return o.words(8)
	}
	return DGAnything
}

func (origins *dgOrigins) ofAddress(o dgOperand) DGWords {
	switch {
	case o.kind != dgMemory, o.base == dgUntracked, o.index == dgUntracked:
		return DGAnything
	case o.index == dgAbsent:
		return origins[o.base]
	}
	return origins[o.base] | origins[o.index]
}
