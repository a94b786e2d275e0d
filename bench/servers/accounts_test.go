package main

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestCheckHistory(t *testing.T) {
	start, one, two := &statement{}, &statement{Version: 1, Balances: [4]int{0, -1, 1, 0}}, &statement{Version: 2, Balances: [4]int{0, -1, -1, 2}}
	op := func(transfer int, began, ended int64, answer *statement) operation {
		return operation{transfer, time.Unix(began, 0), time.Unix(ended, 0), answer}
	}

	for _, c := range []struct {
		name    string
		history []operation
		journal []int
		want    string
	}{
		{"a read during a transfer", []operation{op(1, 1, 4, one), op(0, 2, 3, start), op(2, 5, 6, two)}, []int{1, 2}, "<nil>"},
		{"lost answers count either way", []operation{op(1, 1, 2, nil), op(3, 1, 2, nil), op(2, 3, 4, two)}, []int{1, 2}, "<nil>"},
		{"a stale read", []operation{op(1, 1, 2, one), op(0, 3, 4, start)}, []int{1}, "saw 0 transfers"},
		{"a read of the future", []operation{op(0, 1, 2, one), op(1, 3, 4, nil)}, []int{1}, "after another had been told of 1"},
		{"a lost transfer", []operation{op(1, 1, 2, one), op(2, 3, 4, nil)}, []int{2}, "is lost"},
		{"a read of a lost transfer", []operation{op(1, 1, 2, nil), op(0, 3, 4, one)}, nil, "only 0 are left"},
		{"half a transfer", []operation{op(1, 1, 2, nil), op(0, 3, 4, &statement{Balances: [4]int{0, -1}})}, nil, "the balances were"},
		{"a repeated transfer", []operation{op(1, 1, 2, one)}, []int{1, 1}, "twice"},
		{"an invented transfer", nil, []int{1}, "no client has asked for"},
	} {
		if got := fmt.Sprint(checkHistory(c.history, c.journal)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %q", c.name, got, c.want)
		}
	}
}
