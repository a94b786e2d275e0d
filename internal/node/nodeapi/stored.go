package nodeapi

import (
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
)

// JudgeStored returns an error if a stored value does not fit its type, for a reader that has no journal. what names the
// value. A caller's JSON is taken as it is, so its decoding may have failed although the result is nil.
func (n *Node) JudgeStored(what string, data []byte, change *codec.Change) error {
	misfit, isCallers := change.Misfit(nil), codec.IsCallers(data)
	if misfit != nil && !isCallers {
		return fmt.Errorf("%s %w", what, misfit)
	}

	if misfit != nil || !isCallers { // a caller's extra fields are normal, unless they look renamed
		n.Losses.Warn(n.Logger, what, change, nil)
	}
	return nil
}

// CheckResult returns an error if the caller of a run or task must not use its result. A result that was stored is
// refused if it does not fit, and any other only if it cannot be decoded.
func (n *Node) CheckResult(isStored bool, data []byte, change *codec.Change) error {
	if change != nil && isStored {
		if err := n.JudgeStored("the result", data, change); err != nil {
			return err
		}
	}
	return change.DecodeError()
}
