package check

// This file has the names that callers need from the parts of this package.

import (
	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/servers"
)

type (
	// A Finding is one remark on a place in the source, or on a setting.
	Finding = finding.Finding
	// Kind classifies a Finding.
	Kind = finding.Kind
	// Survival says what would become of some goroutines if their member were lost.
	Survival = finding.Survival
	// Verdict sums up a Survival.
	Verdict = finding.Verdict
	// Reason is one ground of a Verdict.
	Reason = finding.Reason
)

// The kinds of findings, and the verdicts on survival.
const (
	Travels  = finding.Travels
	Home     = finding.Home
	Differs  = finding.Differs
	Luck     = finding.Luck
	Refused  = finding.Refused
	Unused   = finding.Unused
	Shared   = finding.Shared
	Own      = finding.Own
	Root     = finding.Root
	Wrong    = finding.Wrong
	Lost     = finding.Lost
	Accepted = finding.Accepted

	Survives = finding.Survives
	Exposed  = finding.Exposed
	Unknown  = finding.Unknown
)

type (
	// Copies has the settings of a server that runs as copies.
	Copies = servers.Copies
	// A Server is a program for which plans can be made.
	Server = servers.Server
	// A Plan has the settings that init writes.
	Plan = servers.Plan
	// A Choice is an entry of a Plan.
	Choice = servers.Choice
	// An Observation says what some settings make of an observed change.
	Observation = servers.Observation
	// An Outcome classifies an Observation.
	Outcome = servers.Outcome
)

// The outcomes of observations.
const (
	IsShared    = servers.IsShared
	IsOwn       = servers.IsOwn
	Unshareable = servers.Unshareable
	IsAccepted  = servers.IsAccepted
	IsMissing   = servers.IsMissing
)
