package scrape

import (
	"context"
	"testing"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
)

// inspectProgramRun is an Inspector for a run with a live process, a lost one and a silent one.
func inspectProgramRun(context.Context, ledger.Query) (ledger.Inspection, error) {
	return ledger.Inspection{Programs: &status.List{Programs: []status.Run{{Name: "render", Processes: []status.Process{
		{Number: 1, Name: `a"b`, Host: "h1", State: status.Alive, CPUTime: 1500, Memory: 7, Sent: 8, Received: 9},
		{Number: 2, Name: "h2", Host: "h2", State: status.Lost},
		{Number: 3, State: status.Alive},
	}}}}}, nil
}

func TestScrape_LiveProcessesOfPrograms(t *testing.T) {
	var s Scrape
	s.addProcesses(t.Context(), inspectProgramRun)

	expectLines(t, &s, `
distgear_program_process_cpu_seconds_total{program="render",process="1",name="a\"b",host="h1"} 1.5
distgear_program_process_memory_bytes{program="render",process="1",name="a\"b",host="h1"} 7
distgear_program_process_sent_bytes_total{program="render",process="1",name="a\"b",host="h1"} 8
distgear_program_process_received_bytes_total{program="render",process="1",name="a\"b",host="h1"} 9`)
	if samples := s.Families["distgear_program_process_memory_bytes"].Samples; len(samples) != 1 {
		t.Errorf("want only the live process that reports: %v", samples)
	}
}
