package steps

import "os"

// Where runs f in a process whose id is wanted, and waits for it. It is for probes whose goroutines
// are all spread: in one process it may never return.
func Where(wanted func(pid int) bool, f func()) {
	for done := false; !done; {
		InTurn(func() {
			if wanted(os.Getpid()) {
				f()
				done = true
			}
		})
	}
}

// Away runs f in another process than the caller's, as Where does.
func Away(f func()) {
	own := os.Getpid()
	Where(func(pid int) bool { return pid != own }, f)
}
