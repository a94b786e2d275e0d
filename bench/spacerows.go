package main

import "time"

// spaceRows returns the rows about transactions and tuple spaces.
func spaceRows(sized func(callers, count int, window time.Duration) func(bool) spec) []row {
	own := []string{"distgear"}
	five := bar{limit: 5, atMost: true, of: "go"}
	through := []line{{value: "rate", Unit: "1/s", bar: bar{limit: 100e3}}}
	flat := []line{
		{value: "growth", What: "out of 1 000 000 ÷ out of 1 000", bar: bar{limit: 2, atMost: true}},
		{value: "few", What: "out of 1 000", Unit: "ns"},
		{value: "index", What: "the first pattern on 1 000 000, which builds the index", Unit: "ms"},
	}

	return []row{
		{
			Name:  "shared-tx",
			What:  "transaction that reads and stores 100 B in each of two durable maps, 256 in flight, uncontended (etcd: STM)",
			sides: []string{"distgear", "etcd"},
			size:  sized(256, 0, 3*time.Second),
			trial: transactionTrial,
			lines: []line{
				{value: "rate", Unit: "1/s", bar: bar{limit: 20, of: "etcd"}},
				{value: "share", What: "÷ the rate of single stores", bar: bar{limit: 0.5}},
			},
		},
		{
			Name:  "shared-tx-uncached",
			What:  "the same without the node's cache, so that each read is a round",
			sides: own,
			size:  sized(256, 0, 3*time.Second),
			trial: mapTrial,
			lines: []line{{value: "rate", Unit: "1/s"}},
		},
		{
			Name:  "shared-alone-tx",
			What:  "alone: move a unit between entries of two maps",
			sides: own,
			size:  sized(1, 1000, time.Second),
			trial: soloTrial,
			lines: []line{
				{value: "ns", What: "in a transaction", Unit: "ns"},
				{value: "two", What: "÷ the same under a Mutex for each entry", bar: bar{limit: 1, atMost: true}},
				{value: "one", What: "÷ the same under one Mutex for all"},
			},
		},
		{
			Name:  "shared-space",
			What:  "durable space: one process writes entries of 100 B, another takes them, 256 goroutines each",
			sides: own,
			size:  sized(256, 0, 3*time.Second),
			trial: spaceTrial,
			lines: through,
		},
		{
			Name:  "shared-space-many",
			What:  "the same by WriteAll and TakeUpTo of 64, 16 goroutines each",
			sides: own,
			size:  sized(16, 0, 3*time.Second),
			trial: spaceTrial,
			lines: through,
		},
		{
			Name:  "shared-alone-space",
			What:  "alone: write and take a struct of 100 B, one goroutine (Go: channel)",
			sides: []string{"distgear", "go"},
			size:  sized(1, 1024, time.Second),
			trial: soloTrial,
			lines: []line{
				{value: "ns", Unit: "ns", bar: five},
				{value: "allocs", What: "allocations"},
				{value: "between", What: "from one goroutine to another", Unit: "ns", bar: five},
			},
		},
		{
			Name:  "shared-space-pattern",
			What:  "take a random entry by one field and write it again, 256 in flight, hub on disk",
			sides: own,
			size:  sized(256, 1_000_000, 2*time.Second),
			trial: patternTrial,
			lines: flat,
		},
		{
			Name:  "shared-alone-space-pattern",
			What:  "the same alone, one goroutine",
			sides: own,
			size:  sized(1, 1_000_000, time.Second),
			trial: soloTrial,
			lines: flat,
		},
		{
			Name:  "shared-memory-tuple",
			What:  "heap for an entry of 100 B in a space with one index",
			sides: own,
			size:  sized(0, 500_000, time.Second),
			trial: objectHeapTrial,
			lines: []line{{value: "hub", What: "at the hub", Unit: "B", bar: bar{limit: 500, atMost: true}}},
		},
	}
}

// transactionTrial measures single stores, and then transactions.
func transactionTrial(sp spec, o options) (map[string]float64, error) {
	stores := sp
	stores.Row, stores.Profile = "shared-map", ""
	single, err := mapTrial(stores, o)
	if err != nil {
		return nil, err
	}

	v, err := mapTrial(sp, o)
	if err != nil {
		return nil, err
	}
	v["share"] = v["rate"] / single["rate"]
	return v, nil
}

// spaceTrial has one process write entries, and another take them. A space has no capacity that would
// hold the writer back, so the time ends when the last entry is taken.
func spaceTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller", "worker")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	writer, taker := s.callers[0], s.callers[1]
	if _, err := taker.Ask("take"); err != nil {
		return nil, err
	}
	began := time.Now()
	if _, err := writer.Ask("run"); err != nil {
		return nil, err
	}

	done, err := writer.Ask("done")
	if err != nil {
		return nil, err
	}
	taken, err := taker.Ask("check " + done.URL)
	return map[string]float64{"rate": float64(taken.Calls) / time.Since(began).Seconds()}, err
}

// patternTrial runs one caller against a hub on disk.
func patternTrial(sp spec, o options) (map[string]float64, error) {
	s, err := startTestbed(sp, o, true, "caller")
	if err != nil {
		return nil, err
	}
	defer s.stop()

	r, err := s.callers[0].Ask("run")
	return r.Values, err
}
