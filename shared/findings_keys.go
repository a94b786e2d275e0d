package shared

import (
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// This file has the findings about encryption keys.

const giveKeys = "add it to DISTGEAR_ENCRYPTION_KEYS of those nodes; `distgear keys` lists who has which key"

// checkKeys adds findings about work that waits for a key, and about nodes that get no work for lack of one.
func (h *Health) checkKeys(node *nodeapi.Node, executors []tasks.ExecutorInfo) {
	for i := range executors {
		e := &executors[i]
		for _, b := range e.Sealed {
			work, kind := fmt.Sprintf("tasks of %q in executor %q", b.Kind, e.Name), tasks.MemberKind(e.Name)
			if e.Name == durableEvents {
				work, kind = fmt.Sprintf("durable runs of %q", b.Kind), "_durable:"+b.Kind
			}
			if !node.HandlesWithKeys(kind, b.Keys) {
				h.addFinding("no-key", fmt.Sprintf("%s need %s, which no node that handles them has: %d wait", work, sealed.Describe(b.Keys), b.Ready), giveKeys)
			}
		}
	}

	if !node.OthersSeal() {
		return
	}

	// A hub or a gateway needs no key, and handles nothing.
	var keyless []string
	for _, m := range node.LiveMembers() {
		works := slices.ContainsFunc(m.Kinds, func(kind string) bool { return !strings.HasPrefix(kind, "_") })
		if works && !m.Handles(sealed.None.Label()) {
			keyless = append(keyless, m.Name)
		}
	}
	if len(keyless) > 0 {
		h.addFinding("no-key", "some nodes encrypt their values, and send no work to those without a key: "+fault.Names(keyless), giveKeys)
	}
}

// describeWorker names the worker that runs wait for. labels are joined by commas.
func describeWorker(kind, labels string) string {
	worker, lines := fmt.Sprintf("%q", kind), strings.ReplaceAll(labels, ",", "\n")
	keys := sealed.KeysIn(lines)
	if keys != nil {
		labels = strings.ReplaceAll(sealed.WithKeys(lines), "\n", ",")
	}

	if labels != "" {
		worker += " with the labels " + labels
	}
	if keys != nil {
		worker += " with " + sealed.Describe(keys)
	}
	return worker
}
