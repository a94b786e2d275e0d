package hub

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/hub/backupfeed"
)

func TestJudgeBackups(t *testing.T) {
	now := time.Now()
	aged := func(age time.Duration, stopped bool) backupfeed.Backup {
		return backupfeed.Backup{Progress: backupfeed.Progress{Name: "s3://b", Through: now.Add(-age).UnixNano(), Stopped: stopped}}
	}

	for _, c := range []struct {
		backups []backupfeed.Backup
		text    string // of the only problem; empty: there is none
		warning bool
	}{
		{[]backupfeed.Backup{aged(time.Second, false)}, "", false},
		{[]backupfeed.Backup{aged(time.Hour, false)}, `"s3://b" is 1h0m0s old`, false},
		{[]backupfeed.Backup{aged(time.Hour, true)}, "was stopped", true},
		{[]backupfeed.Backup{aged(time.Hour, false), aged(time.Second, false)}, "is 1h0m0s old", true},
		{[]backupfeed.Backup{{Progress: aged(-24*time.Hour, false).Progress, Heard: now.Add(-time.Hour)}}, "is 1h0m0s old", false},
		{[]backupfeed.Backup{{First: now.Add(-time.Hour)}}, "cannot restore anything yet", false},
	} {
		all, problems := judgeBackups(c.backups, now)
		if len(all) != len(c.backups) || (len(problems) == 0) != (c.text == "") ||
			c.text != "" && (len(problems) != 1 || !strings.Contains(problems[0].Text, c.text) || problems[0].Warning != c.warning) {
			t.Errorf("%+v: %+v, %+v", c.backups, all, problems)
		}
	}
}
