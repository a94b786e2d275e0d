// Package search tests labels, searches and repairs of durable runs through the public API. It has only tests.
package search
