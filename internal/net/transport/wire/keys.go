package wire

import "strings"

// The commands of a step have the key of the step, followed by one of these suffixes.
const (
	DoSuffix   = "/do"
	UndoSuffix = "/undo"
)

// UndoKey returns the key of the command that undoes the command with the key doKey.
func UndoKey(doKey string) string { return strings.TrimSuffix(doKey, DoSuffix) + UndoSuffix }

// DoKey returns the key of the command that is undone by the command with the key undoKey.
func DoKey(undoKey string) string { return strings.TrimSuffix(undoKey, UndoSuffix) + DoSuffix }

// StepKey returns the part of a key that the Do and the Undo of a step have in common.
func StepKey(key string) string {
	if step, ok := strings.CutSuffix(key, DoSuffix); ok {
		return step
	}
	return strings.TrimSuffix(key, UndoSuffix)
}
