package placement

// This file matches packages with the entries of the setting c_anywhere.

// PackageOf returns the import path in the full name of a function or variable.
func PackageOf(symbol string) string {
	start := 0
	for i := 0; i < len(symbol) && symbol[i] != '['; i++ { // type arguments have paths of their own
		if symbol[i] == '/' {
			start = i
		}
	}

	end := start
	for end < len(symbol) && symbol[end] != '.' {
		end++
	}
	return unescapeDots(symbol[:end])
}

// ListsPackage reports whether an entry names a package: by its import path, by the end of that, or as Go's pattern
// "example.com/codec/..." does.
func ListsPackage(entry, path string) bool {
	if hasSuffix(entry, "/...") {
		_, isWithin := cutPrefix(path+"/", entry[:len(entry)-len("...")])
		return isWithin
	}
	return hasSuffix("/"+path, "/"+entry)
}
