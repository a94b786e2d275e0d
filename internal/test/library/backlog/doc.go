// Package backlog tests large backlogs, bursts and long IDs through the public API.
package backlog
