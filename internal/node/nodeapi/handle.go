package nodeapi

// A Handle leads to a Node. The public distgear.Node embeds one, and exports nothing by that.
type Handle struct{ node *Node }

// NewHandle returns a handle on n.
func NewHandle(n *Node) Handle { return Handle{n} }

func (h *Handle) target() *Node { return h.node }

// Of returns the Node of a *distgear.Node.
func Of(n interface{ target() *Node }) *Node { return n.target() }
