package hub

import (
	"hash/crc32"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

const modulePath = "github.com/distgear/distgear"

// releaseID returns a number other than 0 that is equal at hubs whose ledgers have the same source code.
//
// A version number of the digest would let hubs of two releases compare their states. But each change of a snapshot's
// encoding would have to raise it, and one that forgot would keep healthy hubs from taking over during an upgrade.
var releaseID = sync.OnceValue(func() uint64 {
	if info, ok := debug.ReadBuildInfo(); ok {
		if version := exactVersion(info); version != "" {
			hash := fnv.New64a()
			_, _ = io.WriteString(hash, version) // it cannot fail
			return hash.Sum64() | 1
		}
	}

	sum, err := checksumOfExecutable()
	if err != nil {
		return rand.Uint64() | 1 // this hub compares with no other
	}
	return sum | 1
})

// exactVersion returns the version of this module in a program, or "" if that does not determine its source code.
func exactVersion(info *debug.BuildInfo) string {
	for _, m := range append(slices.Clone(info.Deps), &info.Main) {
		if m.Path == modulePath && m.Replace == nil && strings.HasPrefix(m.Version, "v") && !strings.HasSuffix(m.Version, "+dirty") {
			return m.Version
		}
	}
	return ""
}

func checksumOfExecutable() (uint64, error) {
	path, err := os.Executable()
	if err != nil {
		return 0, err
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // it was only read

	hash := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	size, err := io.Copy(hash, f)
	return uint64(hash.Sum32())<<32 ^ uint64(size)<<1, err
}
