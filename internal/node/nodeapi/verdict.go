package nodeapi

// A Verdict is the result of a check of a caller's JSON that has found no fault. It is zero if no handler has made the
// check.
type Verdict struct {
	Fits    bool
	Ignored string // the marks of the names that the handler's type lacks, for userjson.FittedInput
}
