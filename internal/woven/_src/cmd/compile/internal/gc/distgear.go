package gc

import (
	"cmd/compile/internal/reflectdata"
	"cmd/compile/internal/walk"
)

func dumpdata() {
	dumpdataNative()
	reflectdata.DGWriteTable()
	walk.DGWithholdThreadUsers()
}
