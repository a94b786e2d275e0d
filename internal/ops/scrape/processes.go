package scrape

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
)

// maxProcesses is how many processes of program runs a scrape describes.
const maxProcesses = 1000

// addProcesses adds the live processes of program runs.
func (s *Scrape) addProcesses(ctx context.Context, inspect Inspector) {
	answer, err := inspect(ctx, ledger.Query{What: ledger.Programs, Limit: proto.MaxSummarized})
	if err != nil || answer.Programs == nil {
		return
	}

	added := 0
	for _, run := range answer.Programs.Programs {
		for _, p := range run.Processes {
			if p.State != status.Alive || p.Name == "" || added == maxProcesses { // without a name it has not reported
				continue
			}
			added++

			labels := []string{"program", run.Name, "process", fmt.Sprint(p.Number), "name", p.Name, "host", p.Host}
			s.add("distgear_program_process_cpu_seconds_total", "CPU time that the process has used.", float64(p.CPUTime)/1e3, labels...)
			s.add("distgear_program_process_memory_bytes", "Resident memory of the process.", float64(p.Memory), labels...)
			s.add("distgear_program_process_sent_bytes_total", "Bytes that the process has sent to the hub.", float64(p.Sent), labels...)
			s.add("distgear_program_process_received_bytes_total", "Bytes that the process has received from the hub.", float64(p.Received), labels...)
		}
	}
}
