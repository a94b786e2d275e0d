package member

// This file is a copy's view of the catalogue. All copies have one build, so that is empty.

import (
	"internal/abi"
	"internal/distgear/protocol"
)

func applyNames(*protocol.Message) {}

func reasonsAgainstBuild() []string { return nil }

func defineTypes([]*abi.Type) {}

func storedNameOfField(t *abi.Type, i int) string { return t.StructType().Fields[i].Name.Name() }
