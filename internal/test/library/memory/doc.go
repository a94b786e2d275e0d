// Package memory tests hubs near their memory limit, through the public API.
package memory
