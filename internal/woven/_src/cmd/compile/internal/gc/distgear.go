package gc

import (
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/walk"
)

// dgRewrite follows the reading of the package.
func dgRewrite() { walk.DGRewriteLines() }

func dumpdata() {
	dumpdataNative()
	reflectdata.DGWriteTable()
	walk.DGWithholdThreadUsers()
}
