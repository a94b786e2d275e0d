package deps

import (
	"errors"
	"fmt"
	"go/ast"
	"path"
	"slices"
	"strings"
)

// purePackages use no clock, goroutines or I/O, so that replicas agree and tests can replay any history.
const purePackages packageSet = `
	cluster record
	internal/base/backoff internal/base/binenc internal/base/bounds internal/base/bytesize
	internal/base/durations internal/base/ids internal/base/sealed internal/base/spelling
	internal/woven/... internal/machine/...
	internal/net/membership/members internal/net/transport/wire
	internal/ledger/fsm internal/ledger/proto internal/ledger/work
	internal/node/objects/lockcache internal/node/runs/journal internal/node/runs/plan`

// exemptFromPurity lists the exceptions: woven exposes a file system, and masks needs package unsafe.
const exemptFromPurity packageSet = "internal/woven internal/woven/masks"

// compressor is the only third-party package that pure packages may import. Its output depends only on its input.
const compressor = "github.com/klauspost/compress/zstd"

// pureStd lists the standard packages that pure packages may import.
var pureStd = strings.Fields("bytes cmp crypto/sha256 embed encoding/base64 encoding/binary encoding/hex encoding/json errors fmt hash/crc32 hash/fnv hash/maphash iter maps math math/bits math/rand/v2 " +
	"reflect slices sort strconv strings time unicode unicode/utf8")

// impure lists the names in pureStd that use the clock, global randomness or I/O.
var impure = map[string][]string{
	"time":         strings.Fields("Now Since Until After AfterFunc Tick NewTimer NewTicker Sleep Local LoadLocation"),
	"math/rand/v2": strings.Fields("Int IntN Int64 Int64N Int32 Int32N Uint32 Uint32N Uint64 Uint64N UintN N Float64 Float32 Perm Shuffle NormFloat64 ExpFloat64"),
	"fmt":          strings.Fields("Print Printf Println Scan Scanf Scanln"),
}

func isPure(pkg string) bool {
	if exemptFromPurity.contains(pkg) || supportsTests(pkg) {
		return false
	}
	return purePackages.contains(pkg)
}

// checkPure returns an error for each impure import, goroutine, channel and impure function in a file.
func (t *tree) checkPure(f *file) error {
	var violations []error
	report := func(n ast.Node, what string) {
		violations = append(violations, fmt.Errorf("%s: a pure package uses %s", t.fset.Position(n.Pos()), what))
	}

	pathByName := map[string]string{}
	for i, imported := range f.imports() {
		spec := f.ast.Imports[i]
		pureLibrary := slices.Contains(pureStd, imported) || imported == compressor
		if !pureLibrary && !isPure(imported) {
			report(spec, "package "+imported)
		}

		// Renaming an import must not hide its impure functions.
		name := path.Base(strings.TrimSuffix(imported, "/v2"))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		pathByName[name] = imported
	}

	for n := range ast.Preorder(f.ast) {
		switch n := n.(type) {
		case *ast.GoStmt:
			report(n, "a goroutine")
		case *ast.SelectStmt, *ast.SendStmt, *ast.ChanType:
			report(n, "channels")
		case *ast.SelectorExpr:
			if x, ok := n.X.(*ast.Ident); ok && slices.Contains(impure[pathByName[x.Name]], n.Sel.Name) {
				report(n, x.Name+"."+n.Sel.Name)
			}
		}
	}
	return errors.Join(violations...)
}
