//go:build linux && amd64

package toolchain

import (
	"debug/macho"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// The tools of a Mac cannot run here, so this test ends before Prepare would use them.
func TestCross_ToolsOfAMac(t *testing.T) {
	testkit.InStep(t, "cross", "it builds a compiler for macOS")
	tools := find(t)
	tools.hostOS, tools.hostArch = "darwin", "arm64"
	must(t, tools.supported())

	// Only the build cache is shared with other tests.
	buildCache := filepath.Join(tools.Cache, "plain-cache")
	tools.Cache = t.TempDir()
	must(t, os.MkdirAll(buildCache, 0o750))
	must(t, os.Symlink(buildCache, filepath.Join(tools.Cache, "plain-cache")))

	// The user's C compiler is for the target.
	t.Setenv("CGO_ENABLED", "1")
	t.Setenv("CC", "false")
	compiler, library, err := tools.wovenSources()
	must(t, err)
	must(t, tools.buildCompiler(t.Context(), compiler))

	// This GOROOT is made of links, as with some package managers.
	const toolDir = "pkg/tool/darwin_arm64"
	linuxTools := filepath.Join(tools.Root, "pkg/tool/linux_amd64")
	tools.Root = linkAllBut(t, tools.Root, "pkg/tool/linux_amd64")
	must(t, os.Symlink(linuxTools, filepath.Join(tools.Root, toolDir)))
	must(t, tools.assembleRoot(library))
	if !exists(filepath.Join(tools.WovenRoot(), toolDir, "link")) {
		t.Error("the woven Go has no linker")
	}

	for _, tool := range wovenTools() {
		file, err := macho.Open(filepath.Join(tools.WovenRoot(), toolDir, tool))
		must(t, err)

		const codeSignature = 0x1d // without this load command, macOS on arm64 kills a process
		isSigned := slices.ContainsFunc(file.Loads, func(l macho.Load) bool { return file.ByteOrder.Uint32(l.Raw()) == codeSignature })
		if file.Cpu != macho.CpuArm64 || !isSigned {
			t.Errorf("%s is for %v; signed: %v", tool, file.Cpu, isSigned)
		}
		must(t, file.Close())
	}
}
