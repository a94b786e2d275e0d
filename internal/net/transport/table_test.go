package transport

import "testing"

func TestTable_ElementsStayWhereTheyAre(t *testing.T) {
	var numbers table[int]
	added := make([]*int, 5000)
	for i := range added {
		added[i] = numbers.add()
		*added[i] += i
	}

	for i, want := range added {
		if got := numbers.at(uint32(i)); got != want || *got != i {
			t.Fatalf("element %d is %d at %p, and was added at %p", i, *got, got, want)
		}
	}
}
