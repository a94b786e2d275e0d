// Package changes tests what stored runs and tasks do when a deploy changes the types of their values, or the names of
// their actions and events.
package changes
