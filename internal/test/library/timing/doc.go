// Package timing tests when runs begin, through the public API: schedules whose runs must not overlap, and debounced
// raises.
package timing
