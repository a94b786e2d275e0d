// Package ids has only tests: that an ID stands for one thing: the IDs of tasks, runs and signals, the requests for approvals,
// and the names of handlers.
package ids
