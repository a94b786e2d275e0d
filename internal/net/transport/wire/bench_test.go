package wire

import "testing"

// BenchmarkRead parses a message of 50 commands and 50 reports.
func BenchmarkRead(b *testing.B) {
	msg := AppendHeader(nil, 1, "node")
	for slot := range uint32(50) {
		msg = AppendCommand(msg, slot, 1000, &Command{Kind: "mount", Key: "run/plan/step/do", Start: 1, Run: 5000, Input: make([]byte, 64)})
		msg = AppendReport(msg, slot, 1000, &Report{Outcome: OK, Payload: make([]byte, 16)})
	}

	b.ReportAllocs()
	var f Frame
	for b.Loop() {
		r, _ := Read(msg)
		frames := 0
		for r.Next(&f) {
			frames++
		}
		if frames != 100 {
			b.Fatal(frames, r.Err())
		}
	}
}
