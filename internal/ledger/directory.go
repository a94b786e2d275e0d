package ledger

// DirectoryProblem is something that is wrong with the directory of a hub that runs.
type DirectoryProblem struct {
	Hub  string `json:"hub"`
	What string `json:"what"` // continues "the directory of the hub"
	Do   string `json:"do"`
}
