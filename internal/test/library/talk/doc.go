// Package talk tests statuses, signals with IDs and replies, and rounds of durable runs through the public API.
// It has only tests.
package talk
