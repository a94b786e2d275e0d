package hub

import (
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/ledger"
)

// lateBackup is the age from which doctor reports a continuous backup.
const lateBackup = time.Minute

// serveBackups serves backups until the hub ends.
func (h *instance) serveBackups(srv *ledgerServer) {
	for {
		err := h.backups.Serve(h.ctx, h.conn, h.prefix, srv.ledger, logConfig(h.cfg.Cluster))
		if !sleep(h.ctx, time.Second) {
			return
		}
		h.log.Debug("backups cannot be served yet", "err", err)
	}
}

// backupNeeds implements replica.Config.BackupNeeds. A hub whose disk is filling up keeps nothing for backups.
func (h *instance) backupNeeds() uint64 {
	if supplies := h.problems.measured.Load(); supplies != nil && diskProblems(supplies.Disk) != nil {
		return 0
	}
	return h.backups.Needs()
}

// addBackups adds the continuous backups and their problems to a status.
func (h *instance) addBackups(st *ledger.HubStatus) {
	backups, problems := judgeBackups(h.backups.Backups(), time.Now())
	for i := range problems {
		problems[i].Hub = st.Name
	}
	st.Backups, st.Problems = backups, append(st.Problems, problems...)
}

func judgeBackups(backups []backupfeed.Backup, now time.Time) (all []ledger.BackupStatus, problems []ledger.Problem) {
	for _, b := range backups {
		since := b.First
		if b.Through != 0 {
			since = time.Unix(0, b.Through)
		}
		if since.After(now) && !b.Heard.IsZero() { // a clock was ahead
			since = b.Heard
		}
		all = append(all, ledger.BackupStatus{Name: b.Name, Age: max(now.Sub(since), 0)})
	}
	hasCurrent := slices.ContainsFunc(all, func(b ledger.BackupStatus) bool { return b.Age < lateBackup })

	for i, b := range backups {
		age := all[i].Age.Round(time.Second)
		if all[i].Age < lateBackup {
			continue
		}

		p := ledger.Problem{
			Kind: "backup", Text: fmt.Sprintf("the backup to %q is %v old", b.Name, age),
			Remedy: "check that `distgear backup --follow` runs, and read its log", Warning: hasCurrent || b.Stopped,
		}
		if b.Through == 0 {
			p.Text = fmt.Sprintf("the backup to %q cannot restore anything yet, after %v", b.Name, age)
		}
		if b.Stopped {
			p.Text, p.Remedy = p.Text+", and was stopped", "start `distgear backup --follow` again, if it is still needed"
		}
		problems = append(problems, p)
	}
	return all, problems
}
