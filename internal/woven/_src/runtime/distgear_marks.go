package runtime

// DGOweGoroutineAs is DGOweGoroutine for a statement that reads package-level variables. This process runs here, which has
// their values at the statement, and only an heir runs f.
func DGOweGoroutineAs(site string, kind DGDutyKind, f, here func()) func() {
	return DGOweGoroutine(site, kind, f)
}
