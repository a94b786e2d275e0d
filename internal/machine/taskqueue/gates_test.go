package taskqueue

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit"
)

// gatedMachine is a machine with one worker and one kind.
type gatedMachine struct {
	*Machine[string]
	out Out[string]
}

func newGatedMachine(g Gate, slots int) *gatedMachine {
	m := &gatedMachine{Machine: New[string](Limits{}, 0)}
	m.UseGates()
	m.DeclareGate(1, "job", g)
	m.SetOffer(&m.out, 1, Offer{Slots: slots})
	return m
}

func (m *gatedMachine) add(n int, key string) {
	for range n {
		m.Submit(&m.out, machine.Who{}, SubmitOptions{}, []Item[string]{{Task: &Task[string]{}, Spec: Spec{Kind: "job", Key: key, Idempotent: true}}})
	}
}

// takeLeased returns the tasks that were leased since the last call.
func (m *gatedMachine) takeLeased() (leased []*Task[string]) {
	for _, e := range m.out.Effects {
		if e.Code == StartTask {
			leased = append(leased, e.Task)
		}
	}
	m.out.Reset()
	return leased
}

// Most tasks start at once. Now and then a worker stands still, and all its tasks start together.
func TestGate_NoWindowHasMoreStartsWhateverTheDelays(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for _, rate := range []float64{0.5, 1, 7.3, 100, 3000} {
		for _, g := range []Gate{{Rate: rate}, {KeyRate: rate}} {
			const end = 10_000 // ms
			m := newGatedMachine(g, maxSlots)
			m.SetLead(rng.Int64N(2) * 150)
			m.add(int(rate*end/1000)+10, "ann")

			var starts []int64
			startAt := map[int64][]*Task[string]{}
			for now := int64(1); now < end; now++ {
				if m.Advance(now); m.Due() != 0 && m.Due() <= now {
					m.Tick(&m.out, now)
				}
				for _, task := range startAt[now] {
					starts = append(starts, now)
					m.MarkStarted(&m.out, task)
				}

				for _, task := range m.takeLeased() {
					at := max(now+1, m.EarliestStart(task))
					if rng.IntN(100) == 0 {
						at = (at/1700 + 1) * 1700
					}
					startAt[at] = append(startAt[at], task)
				}
			}

			most := int(math.Ceil(rate))
			for i := most; i < len(starts); i++ {
				if apart := starts[i] - starts[i-most]; float64(apart) <= float64(most)*1000/rate {
					t.Fatalf("%+v: %d starts within %d ms", g, most+1, apart)
				}
			}
			if float64(len(starts)+2) < 0.95*rate*end/1000 {
				t.Errorf("%+v: only %d starts", g, len(starts))
			}
		}
	}
}

func TestGate_ALargeKeyLeavesSlotsForSmallOnes(t *testing.T) {
	m := newGatedMachine(Gate{}, 1000)
	m.add(2000, "large")
	m.add(2000, "other")
	leased := m.takeLeased()
	if len(leased) != maxUnheard+maxKeyUnheard {
		t.Errorf("two large keys have %d leases on their way", len(leased))
	}

	for i := 0; i < len(leased); i++ {
		m.MarkStarted(&m.out, leased[i])
		leased = append(leased, m.takeLeased()...)
	}
	if len(leased) != 900 {
		t.Errorf("two large keys have %d slots", len(leased))
	}

	m.add(3, "small")
	m.add(1, "")
	var keys []string
	for _, task := range m.takeLeased() {
		keys = append(keys, task.Key())
	}
	if !slices.Equal(keys, []string{"small", "small", "small", ""}) {
		t.Errorf("then %q are leased", keys)
	}
}

func TestGate_AParkedTaskKeepsItsPlaceButNotItsShareOfTheRate(t *testing.T) {
	m := newGatedMachine(Gate{Running: 2, Rate: 1}, 10)
	m.add(3, "")
	first := m.takeLeased()[0]
	m.ParkLeased(&m.out, first, Clean, "test")

	m.Tick(&m.out, 1001)
	second := m.takeLeased()
	if len(second) != 1 {
		t.Fatalf("%d tasks are leased after a second", len(second))
	}
	m.MarkStarted(&m.out, second[0])
	m.Tick(&m.out, 5000)

	if err := m.Retry(&m.out, first); err != nil || !slices.Equal(m.takeLeased(), []*Task[string]{first}) {
		t.Errorf("the parked task does not go on alone: %v", err)
	}
}
