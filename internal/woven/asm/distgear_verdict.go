// Package asm finds out what a function in amd64 assembly may write.
//
//	verdict, ok := asm.DGJudge(frameSize, lines)
//
// Its files are added to the package of the same name in Go's assembler, so their package-level
// names have the prefix of added files.
//
// A verdict errs only on the safe side. The analysis knows a list of instructions, and any other
// instruction may write anything that the function is given. It assumes only that the function does
// not walk from one object into another.
package asm

// A DGLine is an instruction, after macros were expanded.
type DGLine struct {
	Labels   []string
	Word     string
	Operands []string // without spaces
}

// DGWords is a set of the 8-byte words of a function's arguments. Bit i stands for offset 8×i.
type DGWords uint64

// DGAnything has all words. It also stands for addresses that do not come from the arguments.
const DGAnything = ^DGWords(0)

// A DGVerdict says what a function may write, apart from its frame and its results.
type DGVerdict struct {
	// Written has the words from which the address of a store may be computed.
	Written DGWords

	// If Extra is not 0, each store lies within PerCount×n + Extra bytes after the address in a word
	// of Written. n is the greatest of the words in Counts, each of which must be below 1<<48.
	Counts          DGWords
	PerCount, Extra int64
}

// DGJudge returns the verdict on a function. It reports false if the function may run other code,
// and so may stop while it is under way.
func DGJudge(frameSize int64, lines []DGLine) (DGVerdict, bool) {
	if !dgIsLeaf(lines) {
		return DGVerdict{}, false
	}
	f, understood := dgDecode(frameSize, lines)
	if !understood {
		return DGVerdict{Written: DGAnything}, true
	}

	written := f.writtenWords()
	if written != 0 {
		if verdict, bounded := f.boundStores(); bounded {
			return verdict, true
		}
	}
	return DGVerdict{Written: written}, true
}
