package main

import (
	"slices"
	"time"
)

const copiesPrefix = "copies-"

// copiesRows returns the rows about copies of the example shop.
func copiesRows() []row {
	all, alone := []string{"distgear", "redis", "go"}, []string{"distgear"}
	sized := func(clients, count, quickCount int) func(bool) spec {
		return func(quick bool) spec {
			if quick {
				return spec{Callers: min(clients, 4), Count: quickCount, Window: 30 * time.Millisecond}
			}
			return spec{Callers: clients, Count: count, Warm: 500 * time.Millisecond, Window: 2 * time.Second}
		}
	}
	busy := sized(64, 16, 2) // enough sessions to make their map lazy

	costs := []line{
		{value: "p50", What: "p50", Unit: "ms", scale: 1e3},
		{value: "p99", What: "p99", Unit: "ms", scale: 1e3},
		{value: "cpu", What: "processor time of the servers", Unit: "µs", scale: 1e6},
		{value: "store-cpu", What: "of the hub or Redis", Unit: "µs", scale: 1e6},
	}
	rates := func(first bar, timesRedis float64) []line {
		return slices.Concat([]line{
			{value: "rate", Unit: "1/s", bar: first},
			{value: "rate", What: "the rate, to Redis", Unit: "1/s", bar: bar{limit: timesRedis, of: "redis"}},
		}, costs)
	}
	reads, writes := rates(bar{limit: 0.85, of: "go"}, 1.5), rates(bar{limit: 5000}, 1)
	load := func(name, what string, sides []string, size func(bool) spec, l shopLoad, lines []line) row {
		return row{Name: copiesPrefix + name, What: what, sides: sides, size: size, trial: withShopSite(l.measure), lines: lines}
	}

	return []row{
		load("read", "64 clients read their carts at three servers", all, busy, shopLoad{servers: 3}, reads),
		load("read-one", "the same at one server", all, busy, shopLoad{servers: 1}, reads),
		load("read-active", "the same at the active one of three copies", all, busy, shopLoad{servers: 1, oneActive: true}, reads),
		load("write", "64 clients add to their carts at three servers, with affinity", all, busy, shopLoad{servers: 3, writes: true}, writes),
		load("write-one", "the same at one server", all, busy, shopLoad{servers: 1, writes: true}, writes),
		load("write-active", "the same at the active one of three copies", all, busy, shopLoad{servers: 1, writes: true, oneActive: true}, writes),
		load("write-roaming", "the same at three servers in turn", all[:2], busy, shopLoad{servers: 3, writes: true, roams: true},
			append([]line{{value: "rate", Unit: "1/s"}}, costs...)),
		load("write-latency", "one client adds to its cart", all, sized(1, 1, 1), shopLoad{servers: 1, writes: true}, costs),
		{
			Name: "copies-messages", What: "messages through the hub of three copies", sides: alone, size: busy, trial: withShopSite(countReadMessages),
			lines: []line{
				{value: "reading", What: "while 64 clients read at all copies in turn", Unit: "1/s"},
				{value: "idle", What: "without requests", Unit: "1/s"},
			},
		},
		{
			Name: "copies-kill", What: "from SIGKILL of a copy to a write under its lock at another, 20 times", sides: alone,
			size: sized(1, 20, 1), trial: withShopSite(measureKills),
			lines: []line{
				{value: "median", What: "median", Unit: "ms", scale: 1e3},
				{value: "longest", What: "longest", Unit: "ms", scale: 1e3, bar: bar{limit: 200, atMost: true}},
			},
		},
		{
			Name: "copies-upgrade", What: "three copies are replaced by a build with more fields; a failed request fails the trial", sides: alone,
			size: sized(64, 0, 0), trial: withShopSite(measureUpgrade),
			lines: []line{{value: "requests", What: "requests"}, {value: "longest", What: "longest", Unit: "ms", scale: 1e3}},
		},
		{
			Name: "copies-sessions", What: "a new copy with a million sessions of 1 KiB", sides: alone, once: true,
			size: sized(64, 1_000_000, 2*importBatch), trial: withShopSite(measureManySessions),
			lines: []line{
				{value: "start", What: "from exec to the first session served", Unit: "ms", scale: 1e3, bar: bar{limit: 1000, atMost: true}},
				{value: "start-memory", What: "memory of its processes then", Unit: "MiB", bar: bar{limit: 256, atMost: true}},
				{value: "rate", What: "reads of sessions that it has not seen", Unit: "1/s"},
				{value: "memory", What: "peak memory after a quarter of the sessions", Unit: "MiB", bar: bar{limit: 256, atMost: true}},
				{value: "fill", What: "new sessions", Unit: "1/s"},
				{value: "hub-memory", What: "the hub's peak memory", Unit: "MiB"},
			},
		},
	}
}
