package godebug

import "runtime"

func dgRefresh() { runtime.DGRefreshGodebug() }
