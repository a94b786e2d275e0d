package main

// This file measures the memory and the disk of a hub whose sessions come and go.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	alive = 2000

	// visitsOfBatch is the number of sessions of each batch that a second copy uses, so that their locks move.
	visitsOfBatch = 2
)

// measureChurn prints a row for each tenth of the sessions.
func (s *site) measureChurn(ctx context.Context) (err error) {
	var copies [3]*serving
	for i := range copies {
		if copies[i], err = s.startCopy(ctx); err != nil {
			return err
		}
	}

	fmt.Println("| sessions so far | seconds | CPU of the hub, s | hub, MiB | disk, MiB | largest copy, MiB |")
	fmt.Println("|---|---|---|---|---|---|")
	began, cpu, disk := time.Now(), cpuSeconds(s.hub), int64(0)
	for first := 0; first < s.sessions; first += batch {
		// A batch is deleted by the copy that has made it.
		turn := first % alive / batch
		maker, visitor := copies[turn%len(copies)], copies[(turn+1)%len(copies)]
		length := min(first+batch, alive)
		if first >= alive {
			err = maker.request("delete", first-alive, batch, alive-batch)
		}
		if err := errors.Join(err, maker.request("add", first, batch, length), visitor.request("visit", first, visitsOfBatch, length)); err != nil {
			return err
		}
		if turn == 0 {
			disk = max(disk, s.diskBytes())
		}

		if made := first + batch; made%(s.sessions/10) == 0 {
			largest := max(takePeak(copies[0].cmd), takePeak(copies[1].cmd), takePeak(copies[2].cmd))
			fmt.Printf("| %d | %.1f | %.1f | %d | %d | %d |\n", made, time.Since(began).Seconds(), cpuSeconds(s.hub)-cpu, takePeak(s.hub)>>20, disk>>20, largest>>20)
			began, cpu, disk = time.Now(), cpuSeconds(s.hub), 0
		}
	}
	return nil
}
