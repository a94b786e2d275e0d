package placement

// This file judges the results that goroutines in a member wait to send. Such a result costs nothing until
// home asks for it. Meanwhile the member would go on to compute many more, all of which must then move.

const (
	// The search ends when a result costs mostWeighed times its goroutine's work. It has then taken about
	// as long as that work.
	mostWeighed = 16

	// Once weighEvery results of a site were harmless, only one in so many is weighed.
	weighEvery = 16

	// Jobs that work otherKind times as long as the data of a heavy one would take are of another kind.
	otherKind = 256
)

// results is what a member knows of the results of a site.
type results struct {
	harmless int
	foreseen int64 // what the costly ones are going to cost, until that is reported
}

// SkipsWeighing reports whether a result of the site may go unweighed, and counts it as harmless then.
func (s *Site) SkipsWeighing() bool {
	r := &s.results
	if r.harmless <= weighEvery || r.harmless%weighEvery == 0 {
		return false
	}
	r.harmless++
	return true
}

// BudgetOfWeighing returns the cost at which the search behind the result of so much work may end.
func BudgetOfWeighing(work int64) int64 { return mostWeighed*work + 2*millisecond }

// JudgeResult reports whether a result costs more than the work that has led to it. The site's waiting guests
// then go back, and the member must report TakeForeseen with them, so that home does not send them again.
func (s *Site) JudgeResult(cost, work int64) (isCostly bool) {
	if cost < work+millisecond {
		s.results.harmless++
		return false
	}
	s.returnGuests(cost)
	return true
}

// JudgeCheckpoint is JudgeResult for a checkpoint. What a goroutine has built in so little work is likely to be its
// result, and the checkpoint shows that before the member has begun many more. A worker's buffers cost as much in
// its first checkpoint, but its siblings do not wait here: a pool has about one worker for each processor.
func (s *Site) JudgeCheckpoint(cost, work int64) (isCostly bool) {
	if len(s.waiting) == 0 || cost < work+millisecond {
		return false
	}
	s.returnGuests(cost)
	return true
}

func (s *Site) returnGuests(cost int64) {
	s.ReturnsGuests = s.Waits
	s.results.foreseen += cost
}

// TakeForeseen returns the cost of the costly results since its last call, for home's Placer.ForeseeCost.
func (s *Site) TakeForeseen() int64 {
	foreseen := s.results.foreseen
	s.results.foreseen = 0
	return foreseen
}

// IsHeavyJob reports whether the data of a job would cost more to share than its site may bet of its work.
func IsHeavyJob(cost, work int64) bool { return cost >= work/pastShare+millisecond }

// A suspect is a job that a member has sent back, because its data was heavy for its work up to then. It starts again here,
// which shows how much work it really has. Its siblings say little about that: the larger ones have more data too.
type suspect struct {
	Goroutine
	cost int64 // 0 if there is none
}

// NoteHeavyJob records a suspect and its cost. The site's goroutines stay until it has worked so long that this is not heavy.
func (s *Site) NoteHeavyJob(g Goroutine, cost int64) {
	if cost > s.HeavyJob() {
		s.suspect = suspect{g, cost}
	}
}

// HeavyJob returns the cost of the job that keeps the site's goroutines here, or 0.
func (s *Site) HeavyJob() int64 {
	if s.suspect.cost == 0 {
		return 0
	}

	switch worked := s.suspect.Measure().Worked; {
	case worked/pastShare >= s.suspect.cost:
		s.lightJob, s.suspect = max(s.lightJob, worked), suspect{}
	case s.typical > otherKind*s.suspect.cost:
		s.suspect = suspect{}
	}
	return s.suspect.cost
}

// WorkOfLightJob returns the most work of a suspect that has proved light. A member expects that much of each job.
func (s *Site) WorkOfLightJob() int64 { return s.lightJob }
