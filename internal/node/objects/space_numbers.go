package objects

import (
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// RoundsNumbers reports whether the node's cluster may have hubs that cannot compare numbers exactly.
func RoundsNumbers(node *nodeapi.Node) bool {
	return node.Level != nil && proto.Level(node.Level()) < proto.LevelDeploys
}

// FitToLevel makes a pattern one that all hubs understand. rounds is the result of RoundsNumbers with which the
// pattern was built, and err the error of building it. It returns err, or an error if one of the pattern's
// numbers would be rounded.
func FitToLevel(rounds bool, p *tuples.Pattern, err error) error {
	if rounds && err == nil {
		err = p.Round()
	}
	if errors.Is(err, tuples.ErrNotPlain) {
		return fmt.Errorf("%w; exact numbers need feature level %d: upgrade all hubs, and start none with --max-level", err, proto.LevelDeploys)
	}
	return err
}
