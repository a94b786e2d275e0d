package journal

import "testing"

// A goroutine raises while another sends the step. Without the answer the fork would raise again, and the ledger may
// have forgotten the token by then.
func TestFork_KeepsTheAnswerToAnEarlierRaise(t *testing.T) {
	var u Unit
	u.Add((&RaiseCall{Token: "early"}).Record("note"))
	u.Add(&Record{Kind: Planned, Shape: &Plan{Name: "1", Steps: []Step{{Name: "pay", Kind: "pay"}}}})
	u.Add(&Record{Kind: Sent, Node: "a"})
	u.Add((&RaiseCall{Token: "late"}).Record("note"))
	for _, token := range []string{"early", "late"} {
		u.Add(&Record{Kind: Value, Name: RaisedValue + token, Input: []byte(token)})
	}

	units, err := Fork([][]byte{u.Bytes(1)}, "r", "pay")
	if err != nil {
		t.Fatal(err)
	}
	h, err := Read(units)
	if err != nil {
		t.Fatal(err)
	}
	_, early := h.Value(RaisedValue + "early")
	if _, late := h.Value(RaisedValue + "late"); !early || late {
		t.Errorf("the fork has the answer to the earlier raise: %v; to the later one: %v", early, late)
	}
}
