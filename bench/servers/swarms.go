package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
)

const swarmsConfig = `chihaya:
  announce_interval: 30m
  min_announce_interval: 15m
  metrics_addr: ":6880"
  http: {addr: ":6969", read_timeout: 1m, write_timeout: 1m, announce_routes: [/announce], scrape_routes: [/scrape]}
  storage: {name: memory}
`

// scrapedCount matches the number of seeders or of leechers. The server writes them in either order.
var scrapedCount = regexp.MustCompile(`:(complete|incomplete)i(\d+)e`)

// newSwarms models Chihaya, a BitTorrent tracker: a peer counts as a leecher, then as a seeder, until it stops.
func newSwarms(t *trial) model {
	return model{story: func() error {
		torrent := fmt.Sprintf("%020s", t.name("t"))
		c := t.watch("the swarm of "+torrent, "0 seeders, 0 leechers", func() (string, error) {
			a, err := t.expect(http.StatusOK, "GET /scrape?info_hash="+torrent, "")
			counts := map[string]string{}
			for _, match := range scrapedCount.FindAllStringSubmatch(a.body, -1) {
				counts[match[1]] = match[2]
			}
			return counts["complete"] + " seeders, " + counts["incomplete"] + " leechers", err
		})

		events := []struct{ query, swarm string }{
			{"event=started&left=1", "0 seeders, 1 leechers"},
			{"event=completed&left=0", "1 seeders, 0 leechers"},
			{"event=stopped&left=0", "0 seeders, 0 leechers"},
		}
		for _, event := range events[:1+rand.IntN(len(events))] {
			err := t.changeSoon(c, event.swarm, func() error {
				a, err := t.expect(http.StatusOK, "GET /announce?port=6881&uploaded=0&downloaded=0&info_hash="+torrent+"&peer_id="+torrent+"&"+event.query, "")
				if err == nil && strings.Contains(a.body, "failure reason") {
					return a.unexpected()
				}
				return err
			})
			if err != nil || c.isPending {
				return err
			}
		}
		return nil
	}}
}
