// Package long tests long work through the public API: backoffs, heartbeats, progress and large values.
package long
