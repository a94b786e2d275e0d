package placement

import "testing"

func TestCosts(t *testing.T) {
	manyPointers, withMap := Weight{Objects: 1, Visits: 10, Words: 1600}, Weight{Objects: 1, Bytes: 48}
	withMap.AddMap(101, 16)

	for _, test := range []struct {
		name      string
		got, want int64
	}{
		{"sharing", CostOfSharing(10, 1000), 26 * microsecond},
		{"an empty checkpoint", CostOfCapture(0, 0), CheckpointCost},
		{"a checkpoint with objects", CostOfCapture(10, 20_000), 11 * microsecond},
		{"sending", CostOfSending(1000), 4 * microsecond},
		{"a file call", CostOfFileCall(1000, false, 1, 1), 812 * microsecond},
		{"of a member that is apart", CostOfFileCall(1000, true, 1, 1), 106 * microsecond},
		{"that leaves processors idle", CostOfFileCall(0, false, 8, 2), 3200 * microsecond},
		{"among more goroutines than processors", CostOfFileCall(0, false, 2, 8), 800 * microsecond},
		{"a search that takes longer than the sharing", manyPointers.Cost(), 16_500},
		{"a map", withMap.Cost(), CostOfSharing(51, 48+101*16)},
	} {
		if test.got != test.want {
			t.Errorf("%s costs %d ns, want %d", test.name, test.got, test.want)
		}
	}
}
