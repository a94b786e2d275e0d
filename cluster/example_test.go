package cluster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
)

func ExampleMember() {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{Name: "web-1", Labels: map[string]string{"zone": "eu"}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	for m, err := range n.Members(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		if m.State == cluster.Alive {
			fmt.Println(m.Name, "is alive in zone", m.Labels["zone"])
		}
	}
	// Output: web-1 is alive in zone eu
}

// In JSON, a State is its name.
func ExampleState() {
	var m cluster.Member
	if err := json.Unmarshal([]byte(`{"name": "web-2", "state": "lost"}`), &m); err != nil {
		log.Fatal(err)
	}
	fmt.Println(m.State, m.State == cluster.Lost)
	// Output: lost true
}
