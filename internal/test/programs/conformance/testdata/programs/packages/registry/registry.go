// Package registry keeps filters by name.
package registry

var (
	filters = map[string]func(string) string{}
	calls   int
)

// Add registers a filter.
func Add(name string, filter func(string) string) { filters[name] = filter }

// Apply returns the filtered text and the number of calls so far.
func Apply(name, text string) (string, int) {
	calls++
	return filters[name](text), calls
}
