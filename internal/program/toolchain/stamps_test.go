//go:build linux && (amd64 || arm64)

package toolchain

import (
	"path/filepath"
	"testing"
)

func TestStamps_NoticeAPatchInPlace(t *testing.T) {
	root := t.TempDir()
	must(t, files{"bin/go": {1}, "pkg/tool/linux_amd64/link": {1}, "src/net/http/server.go": {1}}.writeTo(root))
	tools := &Toolchain{Root: root, Cache: t.TempDir(), stamps: readStamps(root)}

	for _, test := range []struct {
		file             string
		newRoot, newTool bool
	}{
		{"src/net/http/server_test.go", false, false},
		{"src/net/http/server.go", true, false},
		{"bin/go", true, true},
		{"pkg/tool/linux_amd64/link", true, true},
	} {
		before := *tools
		must(t, files{filepath.FromSlash(test.file): {1, 2}}.writeTo(root))
		tools.stamps = readStamps(root)

		if newRoot, newTool := tools.WovenRoot() != before.WovenRoot(), tools.toolsDir() != before.toolsDir(); newRoot != test.newRoot || newTool != test.newTool {
			t.Errorf("%s: a new GOROOT: %v, new tools: %v; want %v and %v", test.file, newRoot, newTool, test.newRoot, test.newTool)
		}
	}
}
