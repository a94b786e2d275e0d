package image

import (
	"internal/bytealg"
	"internal/stringslite"
)

// PackageOf returns the import path in the linker's name of a variable or function.
func PackageOf(symbol string) string {
	end := len(symbol)
	for i := len(symbol) - 1; i >= 0; i-- {
		if symbol[i] == '[' || symbol[i] == '(' || symbol[i] == ' ' {
			end = i
		}
	}
	last := bytealg.LastIndexByteString(symbol[:end], '/') + 1
	element, _, _ := stringslite.Cut(symbol[last:], ".")

	// The linker escapes the dots of the last element.
	path := symbol[:last]
	for before, after, found := stringslite.Cut(element, "%2e"); found; before, after, found = stringslite.Cut(element, "%2e") {
		path, element = path+before+".", after
	}
	return path + element
}
