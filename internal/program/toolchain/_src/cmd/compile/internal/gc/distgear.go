package gc

import "cmd/compile/internal/distgear"

func dumpdata() {
	dumpdataNative()
	distgear.WriteTable()
}
