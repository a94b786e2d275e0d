// Package search tests labels, searches, pauses and repairs of durable runs and tasks through the public API. It has only tests.
package search
