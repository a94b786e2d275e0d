package objects

import (
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/nodeapi"
)

// FitToLevel makes a pattern one that all hubs of the node's cluster understand. It returns an error if that
// would round one of the pattern's numbers.
func FitToLevel(node *nodeapi.Node, p *tuples.Pattern) error {
	if node.Level == nil || proto.Level(node.Level()) >= proto.LevelDeploys {
		return nil
	}
	if err := p.Round(); err != nil {
		return fmt.Errorf("%w; exact numbers need feature level %d: upgrade all hubs, and start none with --max-level", err, proto.LevelDeploys)
	}
	return nil
}
