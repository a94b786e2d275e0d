// A library with global tables and a cache of types decodes in several goroutines.
package main

import (
	"fmt"
	"time"

	"go.yaml.in/yaml/v4"
	"golang.org/x/sync/errgroup"
)

type service struct {
	Name    string
	Ports   []int
	Timeout time.Duration
	Labels  map[string]any
}

func main() {
	services := make([]service, 4)
	var group errgroup.Group
	for i := range services {
		group.Go(func() error {
			return yaml.Unmarshal(fmt.Appendf(nil, "{name: s%d, ports: [80, 44%[1]d], timeout: 3s, labels: {live: true}}", i), &services[i])
		})
	}
	fmt.Println(group.Wait(), services)
}
