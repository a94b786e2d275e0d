package shared

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/node/tasks"
)

func TestDoctor_ReportsFailedTasksForAsLongAsTheyAreKept(t *testing.T) {
	e := tasks.ExecutorInfo{Now: (30 * 24 * time.Hour).Milliseconds()}
	e.Name, e.LastFailed = "mails", []tasks.Trouble{{ID: "t", Kind: "mail", At: 1}}

	var forgotten, kept Health
	forgotten.checkFailedTasks(&e)
	e.States = map[string]int{"failed": 20, "late": 1}
	kept.checkFailedTasks(&e)

	if len(forgotten.Findings) != 0 || len(kept.Findings) != 1 || !strings.Contains(kept.Findings[0].What, "permanently: 21") {
		t.Errorf("after a month, the findings are %v for forgotten tasks and %v for kept ones", forgotten.Findings, kept.Findings)
	}
}
