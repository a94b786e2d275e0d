package reflectdata

import "sync"

// DGNextReceives maps the ir.Node of a send, and later that of its call of the runtime, to the ir.Node of
// the channel from which the goroutine receives next. Package walk fills it, and package ssagen reads it.
var DGNextReceives sync.Map
