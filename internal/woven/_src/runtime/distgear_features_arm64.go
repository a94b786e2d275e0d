package runtime

import "internal/cpu"

// DGCanHideFeatures is false: libraries learn the features from the kernel, each in its own way.
// So all processors of a run must have those of home, and no others.
const DGCanHideFeatures = false

type dgFeature struct {
	name string
	bit  uint8 // of the kernel's HWCAP
}

var dgFeatures = [...]dgFeature{
	{"aes", 3}, {"pmull", 4}, {"sha1", 5}, {"sha2", 6}, {"crc32", 7}, {"atomics", 8}, {"fphp", 9}, {"asimdhp", 10},
	{"asimdrdm", 12}, {"sha3", 17}, {"sm3", 18}, {"sm4", 19}, {"asimddp", 20}, {"sha512", 21}, {"sve", 22}, {"asimdfhm", 23},
}

func (f dgFeature) isPresent() bool { return cpu.HWCap>>f.bit&1 != 0 }

// DGUseOnly has nothing to do: the features are those of this process.
func DGUseOnly(DGFeatures) {}
