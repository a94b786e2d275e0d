package cli

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/shared"
)

func (a *app) doctorCmd() *cobra.Command {
	return &cobra.Command{
		Use: "doctor", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", "/v1/doctor", nil, &raw); err != nil {
				return err
			}
			var h shared.Health
			if err := a.decode(raw, &h); err != nil {
				return err
			}

			text := string(raw)
			if !a.JSON {
				text = describeHealth(&h)
			}
			if err := a.PrintResult(text); err != nil {
				return err
			}

			if !h.Well {
				return command.Errorf(command.Failed, "findings: %d", len(h.Findings))
			}
			return nil
		},
	}
}

// describeLevels returns the feature level of the cluster, and the highest that each hub understands.
func describeLevels(l *shared.LedgerInfo) string {
	format := func(level int) string {
		if level == 0 {
			return "not known yet"
		}
		return strconv.Itoa(level)
	}

	var hubs []string
	for _, name := range slices.Sorted(maps.Keys(l.HubLevels)) {
		hubs = append(hubs, name+": "+format(l.HubLevels[name]))
	}
	return fmt.Sprintf("feature level: %s (%s)", format(l.Level), strings.Join(hubs, ", "))
}

// describeHealth formats the report of "doctor".
func describeHealth(h *shared.Health) string {
	var b strings.Builder
	if h.Hub.Name != "" {
		fmt.Fprintf(&b, "hub       %s of cluster %s, version %s, NATS %s; hubs: %d\n", h.Hub.Name, h.Hub.Cluster, h.Hub.Version, h.Hub.NATS, h.Hub.Hubs)
	}
	if l := h.Ledger; l.Tier != "" {
		fmt.Fprintf(&b, "ledger    %s\n", describeStorage(h))
		if !h.Alone {
			fmt.Fprintf(&b, "          replicas: %d; standbys: %d; writer: %s; epoch: %d; record: %d; %.0f records/s\n", l.Replicas, l.Standbys, l.Writer, l.Epoch, l.Record, l.Rate)
		}
		fmt.Fprintf(&b, "          sessions: %d; objects: %d\n", l.Sessions, l.Objects)
		if len(l.HubLevels) > 0 {
			fmt.Fprintf(&b, "          %s\n", describeLevels(&l))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(h.Ledger.Backups)) {
		fmt.Fprintf(&b, "backup    %s is %v old\n", show.Escape(name), h.Ledger.Backups[name].Round(100*time.Millisecond))
	}
	if h.Ledger.Dir != "" && len(h.Ledger.Backups) == 0 {
		b.WriteString("backup    no continuous one has reported since the hub started\n")
	}

	for _, n := range h.Nodes {
		skew := "not known"
		if n.Skew != nil {
			skew = n.Skew.Round(time.Millisecond).String()
		}
		fmt.Fprintf(&b, "node      %s is %s, version %s, clock %s\n", n.Name, n.State, n.Version, skew)
	}

	for _, f := range h.Findings {
		b.WriteString(describeFinding("✗", f))
	}
	for _, f := range h.Notes {
		b.WriteString(describeFinding("·", f))
	}
	if h.Well {
		b.WriteString("✓ all is well\n")
	}
	return b.String()
}

// describeFinding formats a finding or a note, which mark tells apart.
func describeFinding(mark string, f shared.Finding) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %-10s %s\n  %-10s do: %s\n", mark, f.Code, show.Escape(f.What), "", show.Escape(f.Do))
	for line := range strings.Lines(show.Escape(f.Detail)) {
		fmt.Fprintf(&b, "  %-10s | %s\n", "", strings.TrimSuffix(line, "\n"))
	}
	return b.String()
}

// describeStorage describes where the ledger is stored, and when it would be lost.
func describeStorage(h *shared.Health) string {
	l := h.Ledger
	switch {
	case h.Alone:
		return l.Tier
	case !l.Open:
		return "not open yet"
	case l.Tier == "memory" && l.Replicas > 1:
		return fmt.Sprintf("memory of %d hubs (lost when most of them end)", l.Replicas)
	case l.Tier == "memory":
		return "memory (lost when the hub ends)"
	case l.Dir != "" && h.Hub.Hubs > 1:
		return l.Tier + ": " + l.Dir + " at " + h.Hub.Name
	case l.Dir != "":
		return l.Tier + ": " + l.Dir
	}
	return l.Tier + " of the NATS"
}
