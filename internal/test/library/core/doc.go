// Package core tests the root package through its public API: nodes, calls, plans, events and durable runs.
// It has only tests.
package core
