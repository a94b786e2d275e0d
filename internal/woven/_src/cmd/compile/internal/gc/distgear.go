package gc

import "cmd/compile/internal/reflectdata"

func dumpdata() {
	dumpdataNative()
	reflectdata.DGWriteTable()
}
