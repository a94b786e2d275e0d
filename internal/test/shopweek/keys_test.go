package shopweek

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// The encryption keys of the week. All nodes read them from one file, and the hubs have none.
const (
	oldKey = "0101010101010101010101010101010101010101010101010101010101010101"
	newKey = "0202020202020202020202020202020202020202020202020202020202020202"
)

// writeKeys replaces the file of the keys at one moment.
func (w *week) writeKeys(keys ...string) {
	next := w.keysPath + ".next"
	if err := errors.Join(os.WriteFile(next, []byte(strings.Join(keys, "\n")), 0o600), os.Rename(next, w.keysPath)); err != nil {
		w.t.Errorf("writing the keys: %v", err)
	}
}

// census returns the keys in use, without the row of what is plain. It returns nil while the hub does not answer.
func (w *week) census() []record.Key {
	keys, err := w.front.EncryptionKeys(w.ctx)
	if err != nil && !isUnanswered(err) {
		w.failUnlessOver("listing the keys: %v", err)
	}
	return slices.DeleteFunc(keys, func(k record.Key) bool { return k.ID == "none" })
}

// beginRotation gives all nodes the new key, and lets them seal with it as soon as they all have it. That is
// usually in the first deploys.
func (w *week) beginRotation() {
	w.await("the old key is in use", func() bool {
		keys := w.census()
		if len(keys) == 1 {
			w.oldKeyID = keys[0].ID
		}
		return w.oldKeyID != ""
	})

	w.writeKeys(oldKey, newKey)
	w.spawn(func() {
		poll(w.ctx, 2*retryPause, func() bool {
			keys := w.census()
			return len(keys) == 2 && len(keys[0].Nodes) == len(keys[1].Nodes)
		})
		w.writeKeys(newKey, oldKey)
		w.note("the new key is the first")
	})
}

// endRotation moves all that has not ended to the new key, like the basket that has waited since Monday.
func (w *week) endRotation() {
	w.await("nothing that goes on needs the old key", func() bool {
		moved, err := w.front.ResealRuns(w.ctx)
		if err != nil && !isUnanswered(err) || moved.Unreadable > 0 {
			w.failUnlessOver("sealing the runs anew: %+v, %v", moved, err)
		}
		if err != nil || moved.Key == w.oldKeyID {
			return false
		}

		w.declareStocktake()
		w.declarePatrols()
		keys := w.census()
		return keys != nil && !slices.ContainsFunc(keys, func(k record.Key) bool { return k.ID == w.oldKeyID && k.Runs+k.Tasks+k.Schedules > 0 })
	})
}

// auditWithNewKey checks that a node without the old key can read the basket that has waited since Monday.
func (w *week) auditWithNewKey() {
	if w.ctx.Err() != nil {
		return
	}

	auditor := testcluster.Join(w.t, distgear.Config{Hub: w.hubs.URLs(), Name: "auditor", EncryptionKeys: newKey, Logger: w.logger.With("process", "auditor")})
	rec, err := auditor.FindRun(w.ctx, record.RunID(w.shoppers[0].id))
	var status article
	if err := errors.Join(err, json.Unmarshal(rec.Status, &status), auditor.Leave(w.ctx)); err != nil || status.Name != secret {
		w.failUnlessOver("a node with only the new key reads the status of Monday's basket as %s: %v", rec.Status, err)
	}
}

// judgeDisk checks that no file of a hub has a value or an error of the shop. The hub may be running.
func (w *week) judgeDisk(hub int) {
	hasLabel := false
	err := filepath.WalkDir(w.hubs.Dir(hub), func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}

		hasLabel = hasLabel || bytes.Contains(content, []byte(brokenCarrier))
		for _, canary := range []string{secret, plannedFailure} {
			if at := bytes.Index(content, []byte(canary)); at >= 0 {
				w.t.Errorf("%s has %q: %q", path, canary, content[max(0, at-200):min(len(content), at+100)])
			}
		}
		return err
	})

	// Labels are not sealed, so they show that the search would find a value.
	if err != nil || !hasLabel {
		w.t.Errorf("the files of hub %d cannot be searched, or lack even the labels: %v", hub, err)
	}
}
