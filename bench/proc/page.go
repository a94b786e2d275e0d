package proc

import (
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"
)

// Page is shared memory in which the processes of a trial check the measured lock, without any
// message. The holder calls Enter after it locks and Leave before it unlocks.
type Page struct {
	owner      atomic.Uint64 // the caller that holds the lock; 0 means none
	grants     atomic.Uint64 // load, then store: overlapping holders lose counts
	handoffs   atomic.Uint64 // grants to another process than the previous one
	last       atomic.Uint64 // process of the last grant
	token      atomic.Uint64 // of the last grant
	violations atomic.Uint64
}

// NewPage creates the file that backs a Page.
func NewPage(path string) error { return os.WriteFile(path, make([]byte, os.Getpagesize()), 0o600) }

// OpenPage maps the file of a page. It stays mapped until the process ends.
func OpenPage(path string) (*Page, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	b, err := syscall.Mmap(int(f.Fd()), 0, os.Getpagesize(), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("mmap %s: %w", path, err)
	}
	return (*Page)(unsafe.Pointer(&b[0])), nil
}

// Enter records that a caller of a process holds the lock. token is the fencing token, which must
// increase, or 0 if there is none. Callers and processes are numbered from 1.
func (p *Page) Enter(caller, process int, token uint64) {
	if !p.owner.CompareAndSwap(0, uint64(caller)) {
		p.violations.Add(1)
	}

	p.grants.Store(p.grants.Load() + 1)
	if last := p.last.Swap(uint64(process)); last != uint64(process) && last != 0 {
		p.handoffs.Store(p.handoffs.Load() + 1)
	}

	if token != 0 && p.token.Swap(token) >= token {
		p.violations.Add(1)
	}
}

// Leave records that the caller is about to unlock.
func (p *Page) Leave(caller int) {
	if !p.owner.CompareAndSwap(uint64(caller), 0) {
		p.violations.Add(1)
	}
}

// Counts returns the numbers of grants, hand-offs between processes and violations so far. A
// violation is two holders at once, or a token that did not increase.
func (p *Page) Counts() (grants, handoffs, violations uint64) {
	return p.grants.Load(), p.handoffs.Load(), p.violations.Load()
}
