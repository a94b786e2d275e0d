package crc32

// A hash or a table that another process has made needs what only their constructors set up.
func init() {
	ieeeInitOnce()
	castagnoliInitOnce()
}
