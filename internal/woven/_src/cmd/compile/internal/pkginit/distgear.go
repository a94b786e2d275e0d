package pkginit

import (
	"cmd/compile/internal/reflectdata"
	"cmd/internal/obj"
)

// dgTable returns what precedes the package's init functions: its table, which the runtime finds
// there because the linker collects these lists.
func dgTable() []*obj.LSym {
	if table := reflectdata.DGTable(); table != nil {
		return []*obj.LSym{table}
	}
	return nil
}
