package runlog

import (
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// MaxDebounceKey is how long Debounce.Key may be, in bytes.
const MaxDebounceKey = 512

// Debounce makes a raise join the run of its event and key that has not begun. Without a Key it says nothing.
type Debounce struct {
	Key     string
	Quiet   int64 // the run begins so many ms after the raise, unless another raise joins it
	Longest int64 // and at the latest so many ms after the raise; 0: no limit
}

// The tags of a Debounce in an encoded Raising. They are in the log.
const (
	tagDebounceKey = 50 + iota
	tagDebounceQuiet
	tagDebounceLongest
)

func (d *Debounce) appendFields(extension []byte) []byte {
	if d.Key == "" {
		return extension
	}

	extension = binenc.AppendField(extension, tagDebounceKey, d.Key)
	extension = binenc.AppendUintField(extension, tagDebounceQuiet, uint64(d.Quiet))
	if d.Longest != 0 {
		extension = binenc.AppendUintField(extension, tagDebounceLongest, uint64(d.Longest))
	}
	return extension
}

func parseDebounce(extension []byte) Debounce {
	key, _ := binenc.Field(extension, tagDebounceKey)
	millis := func(tag uint64) int64 { return int64(min(binenc.UintField(extension, tag), taskqueue.MaxTime)) }
	return Debounce{Key: string(key), Quiet: millis(tagDebounceQuiet), Longest: millis(tagDebounceLongest)}
}
