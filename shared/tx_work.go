package shared

import "github.com/distgear/distgear/internal/node/txwork"

// Sink makes tx a distgear.Tx, which Event.RaiseIn and executor.SubmitIn take. Programs do not call it.
func (tx *Tx) Sink() txwork.Sink { return tx.impl() }
