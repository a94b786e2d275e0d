package backupfeed

import "testing"

func TestAppendRecords_GrowsOnce(t *testing.T) {
	records := make([]Record, 1000)
	for i := range records {
		records[i] = Record{Seq: uint64(i + 1), Time: 1 << 60, Data: make([]byte, 4096)}
	}

	// The race detector adds an allocation to slices.Grow.
	if n := testing.AllocsPerRun(3, func() { AppendRecords(nil, records) }); n > 2 {
		t.Errorf("encoding the records allocates %v times", n)
	}
	if got, ok := ParseRecords(AppendRecords(nil, records)); !ok || len(got) != len(records) {
		t.Errorf("ParseRecords returns %d records, %v", len(got), ok)
	}
}
