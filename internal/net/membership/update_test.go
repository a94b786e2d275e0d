package membership

import (
	"fmt"
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/membership/members"
)

// fleetUpdate returns the view of members that run one program.
func fleetUpdate(size int) Update {
	u := Update{Hub: 1<<63 + 1, Term: 5, Version: 1 << 41, Whole: true}
	for i := range size {
		m := member(fmt.Sprint("node-", i), 1<<62+uint64(i), members.Alive, "build", "deploy", "mount", "render")
		m.Incarnation, m.Since, m.Version, m.Labels = 1<<41, time.Unix(1<<31, 5).UTC(), "0.1.0", map[string]string{"zone": "a", "role": "worker"}
		m.Load = members.Load{CPU: 0.3, Memory: 20 << 20, MemoryTotal: 16 << 30}
		u.Changes = append(u.Changes, Change{Version: u.Version, Member: m})
	}
	return u
}

func TestUpdate_RoundTrip(t *testing.T) {
	u := fleetUpdate(3)
	u.Changes = append(u.Changes, Change{Version: 7, Dropped: true, Member: &members.Member{
		Name: "other", Life: 1, State: members.Lost, Reason: "silent", Load: members.Load{InFlight: 3, Kinds: map[string]int{"x": 3}},
	}})
	if fields := reflect.TypeFor[members.Member]().NumField() + reflect.TypeFor[members.Load]().NumField(); fields != 15 {
		t.Errorf("members and loads have %d fields: does an Update have all?", fields)
	}

	data := u.Encode()
	if got, err := ParseUpdate(data); err != nil || !reflect.DeepEqual(got, u) {
		t.Errorf("got %+v, %v; want %+v", got, err, u)
	}
	for end := range data {
		if _, err := ParseUpdate(data[:end]); err == nil {
			t.Errorf("%d of %d bytes were accepted", end, len(data))
		}
	}
	for i := range data {
		data[i] ^= 0xff
		_, _ = ParseUpdate(data) // it must not panic
		data[i] ^= 0xff
	}
}

// Every node decodes every member, so a member's cost is multiplied by the square of the fleet.
func TestUpdate_CostOfAMember(t *testing.T) {
	const size = 1000
	u := fleetUpdate(size)
	data := u.Encode()
	allocs := testing.AllocsPerRun(3, func() { _, _ = ParseUpdate(data) })
	if len(data) > 64*size || allocs > 2.1*size {
		t.Errorf("%d members take %d bytes and %v allocations", size, len(data), allocs)
	}
}

func TestAppendLoads_IsBounded(t *testing.T) {
	huge := members.Load{InFlight: 7, Kinds: map[string]int{string(make([]byte, maxLoadBytes/3)): 7}}
	loads := map[uint64]*members.Load{}
	for life := range uint64(100) {
		loads[life] = &huge
	}

	b := AppendLoads(nil, maps.All(loads), true)
	if len(b) > maxLoadBytes {
		t.Fatalf("%d bytes", len(b))
	}
	r := binenc.NewReader(b)
	for range loads {
		if life, l := r.Fixed64(), readLoad(&r); l.InFlight != 7 {
			t.Fatalf("life %d has the load %v", life, l.InFlight)
		}
	}
}
