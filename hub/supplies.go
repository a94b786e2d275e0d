package hub

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/certs"
)

// A hub warns before it runs out of disk space or of valid certificates. It measures on a goroutine
// of its own, so that a disk that hangs does not hold up doctor.

const supplyCheckInterval = 5 * time.Second

// The store may take three quarters of its own size plus the free space: see broker.ServerConfig.MaxStore.
// A small store needs some free space whatever its share, since one value or one snapshot can be large.
const (
	diskWarningShare  = 0.6
	diskWarningFree   = 256 << 20
	diskCriticalShare = 0.7
	diskCriticalFree  = 32 << 20
)

// supplyLoop measures the hub's disk and certificates, and sets their problems, until ctx ends.
func (h *instance) supplyLoop(ctx context.Context) {
	if h.cfg.Dir == "" && h.cfg.TLS == "" {
		return
	}
	tick := time.NewTicker(supplyCheckInterval)
	defer tick.Stop()

	var set *certs.Set
	for {
		var supplies ledger.Supplies
		if set == nil && h.cfg.TLS != "" {
			set, _ = certs.Open(h.cfg.TLS, slog.New(slog.DiscardHandler)) // the server or the connection logs about this folder
		}
		if set != nil {
			supplies.Certificates = set.Validities()
		}
		if h.cfg.Dir != "" {
			supplies.Disk = measureDisk(h.cfg.Dir)
		}

		h.problems.set("certificate", certificateProblems(supplies.Certificates, time.Now())...)
		h.problems.set("disk", diskProblems(supplies.Disk)...)
		h.problems.measured.Store(&supplies)

		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// ownSupplies returns the latest figures of this hub.
func (h *instance) ownSupplies() (s ledger.Supplies) {
	if measured := h.problems.measured.Load(); measured != nil {
		s = *measured
	}
	s.Hub = cmp.Or(h.cfg.Name, replica.Unnamed)
	s.MemoryUsed, s.MemoryLimit = h.memoryUse()
	return s
}

// suppliesOfAllHubs returns the figures of this hub, and then those of the others.
func (h *instance) suppliesOfAllHubs() []ledger.Supplies {
	all := []ledger.Supplies{h.ownSupplies()}
	for _, r := range h.problems.others.recent() {
		all = append(all, r.Supplies)
	}
	return all
}

// measureDisk returns nil if the free space is not known.
func measureDisk(dir string) *ledger.DiskUse {
	free, known := broker.FreeBytes(dir)
	if !known {
		return nil
	}

	disk := &ledger.DiskUse{Free: free}
	addFile := func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				disk.Used += info.Size()
			}
		}
		return nil // the store deletes files meanwhile
	}
	_ = filepath.WalkDir(dir+string(filepath.Separator), addFile) // the separator follows a symbolic link
	return disk
}

func diskProblems(disk *ledger.DiskUse) []ledger.Problem {
	if disk == nil {
		return nil
	}
	exceeds := func(share float64, free int64) bool {
		return disk.Free < free || float64(disk.Used) > share*float64(disk.Used+disk.Free)
	}
	if !exceeds(diskWarningShare, diskWarningFree) {
		return nil
	}

	return []ledger.Problem{{
		Text:    fmt.Sprintf("its disk is nearly full: %s are free, and its directory has %s", bytesize.Format(disk.Free), bytesize.Format(disk.Used)),
		Remedy:  "enlarge the disk, or free space outside the hub's directory; the hub stops storing when the free space is a third of the directory's size",
		Warning: !exceeds(diskCriticalShare, diskCriticalFree),
	}}
}

func certificateProblems(validities []certs.Validity, now time.Time) (problems []ledger.Problem) {
	for _, v := range validities {
		if v.Due(now) {
			text, remedy := v.Describe(now)
			problems = append(problems, ledger.Problem{Text: text, Remedy: remedy, Warning: !v.Urgent(now)})
		}
	}
	return problems
}
