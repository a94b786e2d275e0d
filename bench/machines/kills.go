//go:build linux

package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"
)

// killEvery is the mean time between two kills. A new member needs a part of that to get work.
const killEvery = time.Second

// measureKills runs the model while one member after the other is killed and replaced.
func measureKills(o options) error {
	o.members, o.cores, o.length = cmp.Or(o.members, 9), cmp.Or(o.cores, 16), cmp.Or(o.length, 8*time.Second)

	fmt.Println("| loop | members killed | output and log |")
	fmt.Println("|---|---|---|")
	return eachWay(o, func(way string) error {
		kills := 0
		_, err := runLoop(o, way, func(s *site, ended <-chan struct{}) error {
			for {
				select {
				case <-ended:
					return nil
				case <-time.After(killEvery/2 + rand.N(killEvery)):
				}
				if err := s.replaceMember(kills % o.members); err != nil {
					return err
				}
				kills++
			}
		})
		if err == nil {
			fmt.Printf("| %s | %d | right |\n", way, kills)
		}
		return err
	})
}
