package taskqueue

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// benchJob has its task in it, as the jobs of internal/node/tasks do.
type benchJob struct{ task Task[*benchJob] }

// BenchmarkPlain submits, leases and ends a task without options, while others are leased.
func BenchmarkPlain(b *testing.B) {
	for _, open := range []int{1, 10_000} {
		b.Run(fmt.Sprint(open), func(b *testing.B) {
			b.ReportAllocs()
			m := New[*benchJob](Limits{}, 0)
			var out Out[*benchJob]
			m.SetOffer(&out, 1, Offer{Slots: 8, Prefetch: 1000})

			items := make([]Item[*benchJob], 1)
			submit := func() {
				j := &benchJob{}
				items[0] = Item[*benchJob]{Task: &j.task, Spec: Spec{Kind: "noop", Idempotent: true}, Val: j}
				m.Submit(&out, machine.Who{Session: 1}, SubmitOptions{Watch: true}, items)
			}

			var leased []Effect[*benchJob]
			oldest, finished := 0, 0 // oldest is the index of the first lease without a report
			handleEffects := func() {
				for i := range out.Effects {
					switch e := &out.Effects[i]; e.Code {
					case StartTask:
						leased = append(leased, *e)
					case TaskFinished:
						finished++
					}
				}
				out.Reset()
			}

			for range open - 1 {
				submit()
				handleEffects()
			}
			reports := make([]Report[*benchJob], 1)
			for b.Loop() {
				submit()
				handleEffects()
				l := leased[oldest]
				if oldest++; oldest == 10_000 {
					leased, oldest = append(leased[:0], leased[oldest:]...), 0
				}
				reports[0] = Report[*benchJob]{Lease: l.Lease, Outcome: OK, Val: l.Task.val}
				m.HandleReports(&out, 1, reports)
				handleEffects()
			}
			if finished != b.N {
				b.Fatalf("%d of %d tasks have ended", finished, b.N)
			}
		})
	}
}

// BenchmarkMillion measures the memory that a waiting durable task takes at the hub.
func BenchmarkMillion(b *testing.B) {
	const count = 1_000_000
	for b.Loop() {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		m := New[string](Limits{}, 0)
		var out Out[string]
		for i := range count {
			spec := Spec{ID: fmt.Sprintf("%020d", i), Kind: "noop", Size: 16}
			m.Submit(&out, machine.Who{Session: 1}, SubmitOptions{Watch: true}, []Item[string]{{Task: &Task[string]{}, Spec: spec, Val: string(make([]byte, 16))}})
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/count, "B/task")
		if n := m.Unfinished(); n != count {
			b.Fatalf("%d of %d tasks are there", n, count)
		}
	}
}

// BenchmarkResume pauses and resumes a kind whose tasks all have different keys.
func BenchmarkResume(b *testing.B) {
	const keys = 250_000
	m := New[string](Limits{}, 0)
	var out Out[string]
	for i := range keys {
		m.Submit(&out, machine.Who{Session: 1}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: Spec{Kind: "noop", Key: fmt.Sprint(i)}}})
		out.Reset()
	}
	for b.Loop() {
		m.SetPauses(NewPauses([]Selector{{Kind: "noop"}}))
		m.SetPauses(nil)
	}
}
