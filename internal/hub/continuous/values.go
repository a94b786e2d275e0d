package continuous

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/net/broker"
)

// parallelRequests is how many requests to a store may be under way for one job. Its latency would limit the rate otherwise.
const parallelRequests = 8

// A valueCopier copies the large values of one history. A name always stands for the same content.
type valueCopier struct {
	*files

	history string
	cursor  broker.ObjectCursor // all values before it were copied
	copied  map[string]string   // the file for each hash; none that may expire
	unnamed []string            // files that the next segment must name
	scan    *valueScan          // nil: none is under way
}

// A valueScan lists all values for a restore point, and copies those that have no file.
type valueScan struct {
	cursor   broker.ObjectCursor
	live     map[string]string // the file for each hash
	isDone   bool
	listedAt int64 // the hub's time at the latest page
}

// resumeValues returns a valueCopier that continues at the head of a history, and reuses its files.
func resumeValues(ctx context.Context, h *history, latest point) (valueCopier, error) {
	c := valueCopier{files: h.files, history: h.id, cursor: h.head.Values, copied: map[string]string{}, unnamed: h.head.Unnamed}
	stored, err := listParsed(ctx, h, valuesDir+h.id+"/", anyFile)
	if err != nil {
		return c, err
	}

	missing := map[string]bool{}
	if latest != (point{}) {
		listed, err := h.readPoint(ctx, h.id, latest)
		if err != nil {
			return c, err
		}
		for _, file := range listed {
			missing[file] = true
		}
	}

	for _, file := range stored {
		file = path.Base(file)
		if record, hash, ok := parseValueFile(file); ok && (missing[file] || record >= latest.snapshot) {
			c.copied[hash] = file
			delete(missing, file)
		}
	}
	if len(missing) > 0 {
		return c, breach(valuesDir + h.id + "/" + slices.Min(slices.Collect(maps.Keys(missing))) + " is missing")
	}
	return c, nil
}

// copyNew copies the values that were put since the last call. record is the first one that may need them. It returns
// the hub's time at which there were no others.
func (c *valueCopier) copyNew(ctx context.Context, feed *backupfeed.Client, record uint64) (listedAt int64, err error) {
	for {
		page, position, err := feed.ValuesAfter(ctx, c.cursor)
		if err != nil {
			return 0, err
		}
		if err := c.copyAll(ctx, feed, page.Names, record); err != nil {
			return 0, err
		}

		for _, name := range page.Names {
			if file, ok := c.copied[valueHash(name)]; ok {
				c.unnamed = append(c.unnamed, file)
			}
		}
		if c.cursor = page.Next; page.Done {
			return position.Time, nil
		}
	}
}

func (c *valueCopier) copyAll(ctx context.Context, feed *backupfeed.Client, names []string, record uint64) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.copied[valueHash(name)] != "" })

	var mu sync.Mutex // guards feed and copied
	return inParallel(names, func(name string) error {
		mu.Lock()
		data, err := feed.Get(ctx, name)
		mu.Unlock()

		// Nothing refers to it any more. A value is empty only while the hub erases it.
		if errors.Is(err, broker.ErrNoObject) || err == nil && len(data) == 0 {
			return nil
		}
		if err != nil {
			return err
		}

		hash := valueHash(name)
		file := valueFile(record, hash)
		if err := c.write(ctx, valuesDir+c.history+"/"+file, append(binenc.AppendBytes(nil, name), data...)); err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		c.copied[hash] = file
		return nil
	})
}

// scanPage begins or continues a scan. A value that is put meanwhile comes last, so a scan that is done has seen all
// values that the hub has.
func (c *valueCopier) scanPage(ctx context.Context, feed *backupfeed.Client, record uint64) error {
	if c.scan == nil {
		c.scan = &valueScan{live: map[string]string{}}
	}
	page, position, err := feed.ValuesAfter(ctx, c.scan.cursor)
	if err != nil {
		return err
	}
	if err := c.copyAll(ctx, feed, page.Names, record); err != nil {
		return err
	}

	for _, name := range page.Names {
		if hash := valueHash(name); c.copied[hash] != "" {
			c.scan.live[hash] = c.copied[hash]
		}
	}
	c.scan.cursor, c.scan.isDone, c.scan.listedAt = page.Next, page.Done, position.Time
	return nil
}

// inParallel calls f with each item, until a call fails. It returns the first error.
func inParallel[T any](items []T, f func(T) error) (first error) {
	var mu sync.Mutex // guards items and first
	take := func(err error) (item T, ok bool) {
		mu.Lock()
		defer mu.Unlock()
		if first == nil {
			first = err
		}
		if ok = first == nil && len(items) > 0; ok {
			item, items = items[0], items[1:]
		}
		return item, ok
	}

	var workers sync.WaitGroup
	for range min(parallelRequests, len(items)) {
		workers.Go(func() {
			for item, ok := take(nil); ok; {
				item, ok = take(f(item))
			}
		})
	}
	workers.Wait()
	return first
}
