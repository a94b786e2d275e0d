package shopweek

import (
	"sync"
	"testing"
)

// An itemBook knows the items of a queue or space, which are numbers. Its zero value is ready to use.
type itemBook struct {
	mu    sync.Mutex
	items []item // by number
}

type item struct {
	put   answer
	takes int
}

// issue returns the number of a new item, whose put has an unknown outcome until confirm is called.
func (b *itemBook) issue() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.items = append(b.items, item{put: unknown})
	return len(b.items) - 1
}

func (b *itemBook) confirm(number int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.items[number].put = accepted
}

func (b *itemBook) recordTake(number int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.items[number].takes++
}

// audit returns how many items were taken, the accepted ones that were not, and those that were taken again.
func (b *itemBook) audit() (taken int, missing, doubled []int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for number, it := range b.items {
		if it.takes > 0 {
			taken++
		}
		if it.takes > 1 {
			doubled = append(doubled, number)
		}
		if it.takes == 0 && it.put == accepted {
			missing = append(missing, number)
		}
	}
	return taken, missing, doubled
}

// judge fails the test if an item was doubled, or more than mayLose were lost. It returns how many were taken.
func (b *itemBook) judge(t *testing.T, object string, mayLose int) int {
	taken, lost, doubled := b.audit()
	t.Logf("%s: %d items taken, %d lost, %d doubled", object, taken, len(lost), len(doubled))
	if len(lost) > mayLose {
		t.Errorf("%s has lost %d items, want at most %d: %v", object, len(lost), mayLose, lost[:min(len(lost), maxReports)])
	}
	if len(doubled) > 0 {
		t.Errorf("%s has doubled items: %v", object, doubled[:min(len(doubled), maxReports)])
	}
	return taken
}
