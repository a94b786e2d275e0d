package runtime

import (
	"internal/cpu"
	_ "unsafe" // for linkname
)

// DGCanHideFeatures says that a process can do without features that its processor has.
const DGCanHideFeatures = true

// The words of CPUID's answers that name instructions. dgCPUID has them in the same order.
const (
	dgBasicC = iota // leaf 1
	dgLeaf7B
	dgLeaf7C
	dgLeaf7D
	dgSubleaf1A // of leaf 7
	dgSubleaf1D
	dgExtendedC // leaf 0x80000001
	dgExtendedD
)

// The registers that the operating system must save for a feature, as bits of XCR0.
const (
	dgYMM = 0x06
	dgZMM = 0xe6
)

type dgFeature struct {
	name                 string
	word, bit, registers uint8
}

// dgFeatures lists the instructions that compute. Others, such as hints for caches, may differ.
var dgFeatures = [...]dgFeature{
	{"sse3", dgBasicC, 0, 0}, {"pclmulqdq", dgBasicC, 1, 0}, {"ssse3", dgBasicC, 9, 0}, {"fma", dgBasicC, 12, dgYMM},
	{"cx16", dgBasicC, 13, 0}, {"sse41", dgBasicC, 19, 0}, {"sse42", dgBasicC, 20, 0}, {"movbe", dgBasicC, 22, 0},
	{"popcnt", dgBasicC, 23, 0}, {"aes", dgBasicC, 25, 0}, {"avx", dgBasicC, 28, dgYMM}, {"f16c", dgBasicC, 29, dgYMM},
	{"rdrand", dgBasicC, 30, 0},

	{"bmi1", dgLeaf7B, 3, 0}, {"avx2", dgLeaf7B, 5, dgYMM}, {"bmi2", dgLeaf7B, 8, 0}, {"avx512f", dgLeaf7B, 16, dgZMM},
	{"avx512dq", dgLeaf7B, 17, dgZMM}, {"rdseed", dgLeaf7B, 18, 0}, {"adx", dgLeaf7B, 19, 0}, {"avx512ifma", dgLeaf7B, 21, dgZMM},
	{"avx512cd", dgLeaf7B, 28, dgZMM}, {"sha", dgLeaf7B, 29, 0}, {"avx512bw", dgLeaf7B, 30, dgZMM}, {"avx512vl", dgLeaf7B, 31, dgZMM},

	{"avx512vbmi", dgLeaf7C, 1, dgZMM}, {"avx512vbmi2", dgLeaf7C, 6, dgZMM}, {"gfni", dgLeaf7C, 8, 0}, {"vaes", dgLeaf7C, 9, dgYMM},
	{"vpclmulqdq", dgLeaf7C, 10, dgYMM}, {"avx512vnni", dgLeaf7C, 11, dgZMM}, {"avx512bitalg", dgLeaf7C, 12, dgZMM},
	{"avx512vpopcntdq", dgLeaf7C, 14, dgZMM},

	{"avx512vp2intersect", dgLeaf7D, 8, dgZMM}, {"amxbf16", dgLeaf7D, 22, dgZMM}, {"avx512fp16", dgLeaf7D, 23, dgZMM},
	{"amxtile", dgLeaf7D, 24, dgZMM}, {"amxint8", dgLeaf7D, 25, dgZMM},

	{"sha512", dgSubleaf1A, 0, dgYMM}, {"sm3", dgSubleaf1A, 1, dgYMM}, {"sm4", dgSubleaf1A, 2, dgYMM}, {"avxvnni", dgSubleaf1A, 4, dgYMM},
	{"avx512bf16", dgSubleaf1A, 5, dgZMM}, {"avxifma", dgSubleaf1A, 23, dgYMM},
	{"avxvnniint8", dgSubleaf1D, 4, dgYMM}, {"avx10", dgSubleaf1D, 19, dgZMM}, {"apx", dgSubleaf1D, 21, 0},

	{"lzcnt", dgExtendedC, 5, 0}, {"sse4a", dgExtendedC, 6, 0}, {"xop", dgExtendedC, 11, dgYMM}, {"fma4", dgExtendedC, 16, dgYMM},
	{"tbm", dgExtendedC, 21, 0}, {"rdtscp", dgExtendedD, 27, 0},
}

var (
	// dgShown masks each word. The woven assembler turns every CPUID into a call of dgCPUID, which applies it.
	dgShown = [...]uint32{^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0), ^uint32(0)}

	// dgProcessor holds the answers without a mask. In a virtual machine each question is slow.
	dgProcessor struct {
		asked     bool
		words     [len(dgShown)]uint32
		registers uint8
	}
)

// The linkname allows the assembly of other packages to call it. Go code cannot.
//
//go:linkname dgCPUID
func dgCPUID() //nolint:unused // the assembler emits its calls

func dgRawCPUID(leaf, subleaf uint32) (a, b, c, d uint32)
func dgXCR0() uint32

func dgAskProcessor() {
	const hasXCR0 = 1 << 27
	p, w := &dgProcessor, &dgProcessor.words
	p.asked = true

	_, _, w[dgBasicC], _ = dgRawCPUID(1, 0)
	_, _, w[dgExtendedC], w[dgExtendedD] = dgRawCPUID(0x80000001, 0)
	if w[dgBasicC]&hasXCR0 != 0 {
		p.registers = uint8(dgXCR0())
	}

	var subleaves uint32
	if leaves, _, _, _ := dgRawCPUID(0, 0); leaves >= 7 {
		subleaves, w[dgLeaf7B], w[dgLeaf7C], w[dgLeaf7D] = dgRawCPUID(7, 0)
	}
	if subleaves >= 1 {
		w[dgSubleaf1A], _, _, w[dgSubleaf1D] = dgRawCPUID(7, 1)
	}
}

func (f dgFeature) isPresent() bool {
	if !dgProcessor.asked {
		dgAskProcessor()
	}
	return dgProcessor.words[f.word]>>f.bit&1 != 0 && dgProcessor.registers&f.registers == f.registers
}

// DGUseOnly hides all other features from the runtime, and from the packages that are initialised next.
func DGUseOnly(features DGFeatures) {
	hides := false
	for i, feature := range &dgFeatures {
		if features&(1<<i) == 0 {
			dgShown[feature.word] &^= 1 << feature.bit
			hides = hides || feature.isPresent()
		}
	}
	if !hides {
		return
	}

	// Package cpu does not ask again for the parts of a feature that is absent.
	memclrNoHeapPointers(dgExtent(&cpu.X86))
	cpuinit("")
	dgChooseHashAgain()
}
