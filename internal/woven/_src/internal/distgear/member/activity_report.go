package member

// This file makes home's protocol.Activity of the counts of all processes. None of it releases the lock.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
)

// A statementRow adds up the sites of one name: a go statement has several if it was inlined or is generic.
type statementRow struct {
	site             *site // the one that says why
	shares           map[uint32]protocol.Share
	goroutines, work uint64
}

func currentActivity(now int64) *protocol.Activity {
	a := new(protocol.Activity)
	if beginning.awaited <= 0 {
		a.Progress = protocol.Progress{Pools: progress.report(now), Machines: loads.report(now)}
		warnOfUnusedMembers(now)
	}
	if settings.activity {
		activity.countAllWork()
		a.Statements, a.Locks = busiestStatements(), busiestLocks()
	}
	return a
}

func busiestStatements() (statements []protocol.Statement) {
	rows := statementRows()
	lite.SortBy(rows, func(a, b *statementRow) bool {
		if a.work != b.work {
			return a.work > b.work
		}
		return a.goroutines > b.goroutines || a.goroutines == b.goroutines && a.site.name < b.site.name
	})

	for _, row := range rows[:min(len(rows), protocol.MaxStatements)] {
		s := row.site
		statements = append(statements, protocol.Statement{
			Name: shorten(s.title), Place: shorten(s.place), Why: shorten(s.why()), Ran: largestShares(row.shares),
			Goroutines: row.started(),
		})
	}
	return statements
}

func statementRows() (rows []*statementRow) {
	byName := map[string]*statementRow{}
	for _, s := range sites {
		if s.here.goroutines == 0 && len(s.activity.inMembers) == 0 || !image.IsOfProgram(s.pc) {
			continue
		}

		row := byName[s.name]
		if row == nil {
			row = &statementRow{site: s, shares: map[uint32]protocol.Share{}}
			byName[s.name], rows = row, append(rows, row)
		}
		if a, b := len(s.activity.inMembers), len(row.site.activity.inMembers); a > b || a == b && s.pc+s.code < row.site.pc+row.site.code {
			row.site = s // the order of the map must not decide, or the report would change for ever
		}

		// The tally also has the goroutines that home has started without a task.
		row.add(protocol.Share{Process: self, Goroutines: uint64(s.here.goroutines), Work: s.activity.own.Work})
		for _, share := range s.activity.inMembers {
			row.add(share)
		}
	}
	return rows
}

// started returns how often the program has executed the statement.
func (row *statementRow) started() uint64 {
	if row.site.pool == nil {
		return row.goroutines // siteOfCaller has found only methods like WaitGroup.Go
	}
	return row.site.pool.counts.Started
}

func (row *statementRow) add(share protocol.Share) {
	addShare(row.shares, share)
	row.goroutines += share.Goroutines
	row.work += share.Work
}

// largestShares returns the shares with the most work, in the order of their processes.
func largestShares(shares map[uint32]protocol.Share) (list []protocol.Share) {
	for _, share := range shares {
		list = append(list, share)
	}
	lite.SortBy(list, func(a, b protocol.Share) bool { return a.Work > b.Work || a.Work == b.Work && a.Process < b.Process })

	list = list[:min(len(list), protocol.MaxShares)]
	lite.SortBy(list, func(a, b protocol.Share) bool { return a.Process < b.Process })
	return list
}

func busiestLocks() (locks []protocol.Lock) {
	for _, l := range traffic.byName {
		locks = append(locks, protocol.Lock{Name: shorten(l.Name), Channel: l.Channel, Moves: l.Moves, Waited: l.Waited})
	}
	lite.SortBy(locks, func(a, b protocol.Lock) bool { return a.Moves > b.Moves || a.Moves == b.Moves && a.Name < b.Name })
	return locks[:min(len(locks), protocol.MaxLocks)]
}

func shorten(text string) string { return protocol.Shorten(text, protocol.MaxText) }

// why returns one sentence on why the site's goroutines run where they do.
func (s *site) why() string {
	inMembers := len(s.activity.inMembers) > 0
	reason := s.reason
	if reason == "" {
		reason = s.activity.memberReason
	}

	switch {
	case homebound.reason != "":
		return "It stays at home, because " + homebound.reason + "."
	case reason == byConfiguration:
		return "It stays where it is started, because the setting home names it."
	case reason != "" && inMembers:
		return "Further goroutines stay where they are started, because " + reason + "."
	case reason != "":
		return "It stays at home, because " + reason + "."
	case s.Spread:
		return "It is dealt out to all processes in turn, because the setting spread names it."
	case inMembers && s.Arrived() == 0:
		return "It is started in members, and migrates further only if another process is idle."
	case inMembers && placer.Resting:
		return "It has migrated, but the members take no work for now, because moving data and locks costs more than their work gains."
	case inMembers:
		return "It migrates, because its goroutines waited for a processor while a member was idle."
	case len(peers.ready) == 0:
		return "It stays at home, because the run has no member."
	}

	obstacle, _ := s.obstacle()
	if obstacle == "" {
		obstacle, _ = s.obstacleOfPlacement() // a table says nothing of a helper or a minor site
	}
	return "It stays at home, because " + obstacle + "."
}
