package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A statement is an answer of the specimen's bank.
type statement struct {
	Version  int // the number of transfers so far
	Balances [4]int
	Journal  []int
}

// An operation is a request to the bank.
type operation struct {
	transfer     int // its ID; 0 for a read
	began, ended time.Time
	answer       *statement // nil if it was lost
}

// checkHistory returns an error unless the operations are linearizable, and the journal has each answered transfer.
//
// The bank's last journal names the order, so no search is needed. Each answer must be what that order gives, and
// an operation that ended before another began must come first in it.
func checkHistory(history []operation, journal []int) error {
	balances, versions := make([][4]int, len(journal)+1), map[int]int{}
	for i, id := range journal {
		if versions[id] != 0 {
			return fmt.Errorf("transfer %d is made twice", id)
		}
		versions[id], balances[i+1] = i+1, balances[i]
		balances[i+1][id%4] -= id
		balances[i+1][(id+1)%4] += id
	}

	var answered []operation
	requested := 0
	for _, op := range history {
		if versions[op.transfer] != 0 {
			requested++
		}
		switch a := op.answer; {
		case a == nil:
			continue
		case op.transfer != 0 && versions[op.transfer] != a.Version:
			return fmt.Errorf("transfer %d was answered as number %d, and is lost or has moved", op.transfer, a.Version)
		case a.Version > len(journal):
			return fmt.Errorf("a read saw %d transfers, and only %d are left", a.Version, len(journal))
		case a.Balances != balances[a.Version]:
			return fmt.Errorf("after %d transfers the balances were %v, and should be %v", a.Version, a.Balances, balances[a.Version])
		}
		answered = append(answered, op)
	}
	if requested != len(journal) {
		return fmt.Errorf("the journal has %d transfers that no client has asked for", len(journal)-requested)
	}

	slices.SortFunc(answered, func(a, b operation) int { return a.ended.Compare(b.ended) })
	known := 0 // the highest version of the operations that ended before op began
	for _, op := range slices.SortedFunc(slices.Values(history), func(a, b operation) int { return a.began.Compare(b.began) }) {
		for ; len(answered) > 0 && answered[0].ended.Before(op.began); answered = answered[1:] {
			known = max(known, answered[0].answer.Version)
		}

		isEarlyTransfer := versions[op.transfer] != 0 && versions[op.transfer] <= known
		if isEarlyTransfer || op.answer != nil && op.answer.Version < known {
			return fmt.Errorf("a request of %s saw %d transfers, after another had been told of %d",
				op.began.Format("15:04:05.000"), cmp.Or(op.answer, &statement{Version: versions[op.transfer]}).Version, known)
		}
	}
	return nil
}
