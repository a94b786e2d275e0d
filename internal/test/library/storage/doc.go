// Package storage tests, through the public API, that durable work is stored or refused, and that nothing is dropped
// silently.
package storage
