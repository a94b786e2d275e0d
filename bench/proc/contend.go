package proc

import (
	"fmt"
	"math"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Locker is one caller's handle of the measured lock. Lock returns an increasing fencing token, or
// 0 if the side has no tokens. A Locker is used by one goroutine.
type Locker struct {
	Lock   func() (token uint64, err error)
	Unlock func() error
}

// Contend has sp.Callers goroutines compete for the lock during sp.Warm and then sp.Window. On a
// machine so slow that no caller gets the lock, the window is extended.
//
// The reply has the grants and hand-offs per second of all processes, as the Page counted them, and
// a histogram of the waits that began in the window.
func Contend(sp Spec, locker func(caller int) (Locker, error)) (Reply, error) {
	page, err := OpenPage(sp.Page)
	if err != nil {
		return Reply{}, err
	}

	lockers := make([]Locker, sp.Callers)
	for c := range lockers {
		if lockers[c], err = locker(c); err != nil {
			return Reply{}, err
		}
	}

	var (
		stop, warm atomic.Bool
		ownGrants  atomic.Uint64
		waited     atomic.Bool // a wait that began in the window has ended
		mu         sync.Mutex
		firstErr   error
		waits      = map[int]float64{}
		wg         sync.WaitGroup
	)
	for c, l := range lockers {
		wg.Go(func() {
			hist := map[int]float64{}
			callerID := sp.Node*1000 + c + 1
			err := func() error {
				for !stop.Load() {
					inWindow, t := warm.Load(), time.Now()
					token, err := l.Lock()
					if err != nil {
						return err
					}

					page.Enter(callerID, sp.Node+1, token)
					if inWindow {
						hist[bucket(time.Since(t))]++
						waited.Store(true)
					}
					page.Leave(callerID)

					ownGrants.Add(1)
					if err := l.Unlock(); err != nil {
						return err
					}
				}
				return nil
			}()

			mu.Lock()
			defer mu.Unlock()
			if err != nil && firstErr == nil {
				firstErr = err
				stop.Store(true)
			}
			for b, n := range hist {
				waits[b] += n
			}
		})
	}

	time.Sleep(sp.Warm)
	warm.Store(true)
	g0, h0, _ := page.Counts()
	t := time.Now()
	for !stop.Load() && (time.Since(t) < sp.Window || !waited.Load() && time.Since(t) < sp.Window+maxOvertime) {
		time.Sleep(min(max(sp.Window-time.Since(t), time.Millisecond), 50*time.Millisecond))
	}
	g1, h1, _ := page.Counts()
	took := time.Since(t).Seconds()

	stop.Store(true)
	wg.Wait()

	r := Reply{Calls: ownGrants.Load(), Values: map[string]float64{"grants": float64(g1-g0) / took, "handoffs": float64(h1-h0) / took}}
	for b, n := range waits {
		r.Values["wait"+strconv.Itoa(b)] = n
	}
	return r, firstErr
}

// maxOvertime limits how far Contend extends a window in which no caller got the lock.
const maxOvertime = 10 * time.Second

// bucketGrowth is the ratio between the widths of neighbouring histogram buckets.
const bucketGrowth = 1.02

func bucket(d time.Duration) int { return int(math.Log(float64(max(d, 1))) / math.Log(bucketGrowth)) }

// Quantile returns the q-quantile of the waits in several replies of Contend.
func Quantile(q float64, answers ...Reply) (time.Duration, error) {
	hist, total, top := map[int]float64{}, 0.0, 0
	for _, a := range answers {
		for name, n := range a.Values {
			if b, ok := strings.CutPrefix(name, "wait"); ok {
				i, err := strconv.Atoi(b)
				if err != nil {
					return 0, err
				}
				hist[i] += n
				total += n
				top = max(top, i)
			}
		}
	}
	if total == 0 {
		return 0, fmt.Errorf("nobody got the lock")
	}

	left := q * total
	for i := 0; ; i++ {
		if left -= hist[i]; left <= 0 || i >= top {
			return time.Duration(math.Pow(bucketGrowth, float64(i)+0.5)), nil
		}
	}
}

// Paced calls op in growing batches until a batch takes sp.Window, and reports ns and allocations
// per call of that batch. op receives the number of the call.
func Paced(sp Spec, op func(k int) error) (Reply, error) {
	k, n := 0, 1
	for {
		runtime.GC()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)

		t := time.Now()
		for range n {
			if err := op(k); err != nil {
				return Reply{}, err
			}
			k++
		}
		took := time.Since(t)
		runtime.ReadMemStats(&after)

		if took >= sp.Window {
			return Reply{Calls: uint64(k), Values: map[string]float64{
				"ns":     float64(took) / float64(n),
				"allocs": math.Round(100*float64(after.Mallocs-before.Mallocs)/float64(n)) / 100, // rounding drops the runtime's own allocations
			}}, nil
		}

		n = min(100*n, max(n+1, int(1.2*float64(n)*float64(sp.Window)/float64(took+1))))
	}
}
