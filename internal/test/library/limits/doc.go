// Package limits tests the limits of events and actions, and keys, through the public API.
package limits
