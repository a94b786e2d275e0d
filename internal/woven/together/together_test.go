package together

import (
	"math/rand/v2"
	"testing"
)

// A model is a copy with tokens of one kind, whose words count from 1. Every guess is granted at once.
type model struct {
	tokens []modelToken
	habit  Habit
	trail  Trail

	expected        uint64 // by each request
	misses, guesses int
}

type modelToken struct {
	link                    Link
	held, isGuessed, byPass bool
}

func newModel(tokens int) *model { return &model{tokens: make([]modelToken, tokens)} }

func (m *model) LinkOf(u Use) *Link {
	if u.Word == 0 {
		return nil
	}
	return &m.tokens[u.Word-1].link
}

func (m *model) Guess(u Use) bool { return m.guess(&m.tokens[u.Word-1], false) }

func (m *model) guess(t *modelToken, byPass bool) bool {
	if t.held {
		return false
	}
	t.held, t.isGuessed, t.byPass = true, true, byPass
	m.guesses++
	return true
}

type modelKin struct{ *model }

func (k modelKin) End() uint64   { return uint64(len(k.tokens)) }
func (k modelKin) Habit() *Habit { return &k.habit }

func (k modelKin) Lacking() (lacking uint64) {
	for _, t := range k.tokens {
		if !t.held {
			lacking++
		}
	}
	return lacking
}

func (k modelKin) Guess(from uint64, most int) (next uint64, guesses int) {
	for next = from; next < k.End() && guesses < most; next++ {
		if k.guess(&k.tokens[next], true) {
			guesses++
		}
	}
	return next, guesses
}

// request loses all tokens, and then uses some. It returns the misses and guesses.
func (m *model) request(indices ...int) (misses, guesses int) {
	for i := range m.tokens {
		m.tokens[i].held, m.tokens[i].isGuessed = false, false
	}
	m.trail.Reset()
	m.trail.Expect(m.expected)
	m.misses, m.guesses = 0, 0
	m.use(indices)
	return m.misses, m.guesses
}

func (m *model) use(indices []int) {
	for _, i := range indices {
		t, u := &m.tokens[i], Use{Word: uintptr(i + 1), Writes: true}
		isMiss, isHit := !t.held, t.isGuessed
		t.held, t.isGuessed = true, false
		if isMiss || isHit {
			m.trail.NoteUse(u, isMiss, m)
		}

		if sweep := m.trail.SweepOf(Kind{}); isMiss {
			m.misses++
			sweep.NoteMiss(u.Word, modelKin{m})
		} else if isHit && t.byPass {
			sweep.NoteHit()
		}
	}
}

func shuffled(n int, seed uint64) []int { return rand.New(rand.NewPCG(seed, 0)).Perm(n) }

func TestLinks_AreLearntAndForgotten(t *testing.T) {
	m := newModel(100)
	for i, want := range []int{3, 3, 3, 1, 1, 1} {
		if misses, _ := m.request(1, 2, 3); misses != want {
			t.Errorf("request %d has %d misses, want %d", i, misses, want)
		}
	}
	for i, want := range []int{2, 2, 0, 0} {
		if _, guesses := m.request(1); guesses != want {
			t.Errorf("short request %d makes %d guesses, want %d", i, guesses, want)
		}
	}

	for range 3 {
		m.request(1, 4)
	}
	if misses, guesses := m.request(1, 4); misses != 1 || guesses != 1 {
		t.Errorf("with another follower: %d misses and %d guesses, want one of each", misses, guesses)
	}
}

// The store's lock is followed by that of any session, and a read is only sometimes followed by a write.
func TestLinks_LeaveIrregularFollowersAlone(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for name, request := range map[string]func() []int{
		"one of eight":    func() []int { return []int{0, 1 + random.IntN(8)} },
		"one time in ten": func() []int { return []int{0, 1}[:1+random.IntN(10)/9] },
	} {
		m, all := newModel(9), 0
		for range 1000 {
			_, guesses := m.request(request()...)
			all += guesses
		}
		if all > 25 {
			t.Errorf("%s: %d guesses in 1000 requests", name, all)
		}
	}
}

func TestLinks_PredictASweepOverAPart(t *testing.T) {
	m, room := newModel(100_000), shuffled(100_000, 1)[:500]
	if misses, guesses := m.request(room...); misses != 500 || guesses != 0 {
		t.Errorf("at first: %d misses and %d guesses, want 500 and 0", misses, guesses)
	}
	if misses, guesses := m.request(room...); misses > 10 || misses+guesses != 500 {
		t.Errorf("again: %d misses and %d guesses, want at most 10 misses and no waste", misses, guesses)
	}

	for _, n := range []int{1, 4, 12, 100} {
		if _, guesses := m.request(room[:n]...); guesses > Trusted+growth*n {
			t.Errorf("its first %d tokens make %d guesses", n, guesses)
		}
	}
}

func TestLinks_InACircle(t *testing.T) {
	m := newModel(100)
	for range 10 {
		m.request(1, 2, 3)
		m.request(3, 2)
		m.request(2, 3)
	}
	if _, guesses := m.request(1); guesses > 2 {
		t.Errorf("%d guesses among three tokens", guesses)
	}
}

func TestSweeps_InRandomOrder(t *testing.T) {
	for _, n := range []int{1000, 10_000, 100_000} {
		m := newModel(n)
		for seed := range uint64(3) {
			if misses, _ := m.request(shuffled(n, seed)...); misses > 17*n/1000 {
				t.Errorf("%d tokens: %d misses", n, misses)
			}
		}
	}
}

func TestSweeps_OverARange(t *testing.T) {
	const n = 100_000
	m := newModel(n)
	m.expected = n
	if misses, _ := m.request(shuffled(n, 0)...); misses > leastMisses+n/AtOnce {
		t.Errorf("%d misses, want one for each batch", misses)
	}

	// The length of a map that the code leaves early is believed only once.
	for seed, want := range []int{13 * AtOnce, 0, 0} {
		if _, guesses := m.request(shuffled(n, uint64(1+seed))[:20]...); guesses > want {
			t.Errorf("request %d for twenty entries makes %d guesses, want at most %d", seed, guesses, want)
		}
	}
}

// Other copies take back the few sessions that are in use, also during the sweep.
func TestSweeps_WhenFewAreAbsent(t *testing.T) {
	const n = 10_000
	m, order := newModel(n), shuffled(n, 0)
	m.request(order[:n-500]...)
	loseBusy := func() {
		for i := range 100 {
			m.tokens[order[i*100]].held = false
		}
	}
	for i := range 8 {
		m.tokens[order[n-500+i]].held = false
	}
	loseBusy()
	if m.use(order[n-500:]); m.habit.wastedPasses() > 0 {
		t.Errorf("a second pass at the end has spoilt the record: %+v", m.habit)
	}

	loseBusy()
	m.trail.Reset()
	m.misses = 0
	if m.use(shuffled(n, 1)); m.misses != leastMisses {
		t.Errorf("%d misses for 100 absent tokens, want %d", m.misses, leastMisses)
	}
}

func TestSweeps_WhileObjectsArrive(t *testing.T) {
	m := newModel(250)
	m.request(shuffled(250, 0)...)
	for first := 250; first < 10_000; first += 250 {
		m.tokens = append(m.tokens, make([]modelToken, 250)...)
		batch := shuffled(250, uint64(first))
		for i := range batch {
			batch[i] += first
		}
		m.use(batch)
	}
	if want := leastMisses + 39; m.misses != want {
		t.Errorf("%d misses, want %d: one for each batch but the first", m.misses, want)
	}
}

func TestSweeps_WasteIsInProportion(t *testing.T) {
	for _, n := range []int{100, 1000, 100_000} {
		for _, used := range []int{7, 12, 20, 90} {
			_, guesses := newModel(n).request(shuffled(n, 1)[:used]...)
			if guesses > boldest*used || guesses > 0 && used < leastMisses {
				t.Errorf("%d of %d tokens: %d guesses", used, n, guesses)
			}
		}
	}
}

func TestSweeps_BackOffAndRecover(t *testing.T) {
	m := newModel(1000)
	for seed, want := range []int{984, 0, 0} {
		if _, guesses := m.request(shuffled(1000, uint64(seed))[:20]...); guesses != want {
			t.Errorf("request %d for twenty tokens makes %d guesses, want %d", seed, guesses, want)
		}
	}
	for seed, want := range []int{61, 16} {
		if misses, _ := m.request(shuffled(1000, uint64(10+seed))...); misses != want {
			t.Errorf("sweep %d has %d misses, want %d", seed, misses, want)
		}
	}
}

func TestSweeps_NotOverOneToken(t *testing.T) {
	m := newModel(100)
	for range 100 {
		m.tokens[0].held = false
		m.use([]int{0})
	}
	if m.guesses > 0 {
		t.Errorf("%d guesses", m.guesses)
	}
}

func TestTrail_KeepsItsBusiestKinds(t *testing.T) {
	var trail Trail
	trail.SweepOf(Kind{}).NoteMiss(1, nil)
	for offset := range uintptr(100) {
		trail.SweepOf(Kind{Offset: 1 + offset})
	}
	if len(trail.sweeps) != mostKinds || trail.SweepOf(Kind{}).misses != 1 {
		t.Errorf("got %+v", trail.sweeps)
	}
}
