package programs

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/progress"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A shell stands in for home: it prints its modes, and copies a report from its input to its link.
func TestProgress_IsAskedForOnlyIfSomebodyWatches(t *testing.T) {
	activity := protocol.Activity{Progress: protocol.Progress{Pools: []protocol.Pool{{Done: 3, Left: 4, Final: true}}}}
	report := protocol.Message{Kind: protocol.Report, Body: activity.Append(new(protocol.Usage).Append(nil))}

	for _, isWatched := range []bool{false, true} {
		var modes strings.Builder
		var last progress.Snapshot
		a := &app{Env: &command.Env{In: bytes.NewReader(report.Append(nil)), Out: &modes, Errs: io.Discard}, drawsProgress: true}
		if isWatched {
			a.onProgress = func(s progress.Snapshot) { last = s }
		}

		script := "echo $" + protocol.EnvModes + "; cat >&$" + protocol.EnvLink
		err := a.launchProgram(t.Context(), launch.Options{Binary: "/bin/sh", Args: []string{"-c", script}, Memory: launch.MinMemory})
		if err != nil || strings.Contains(modes.String(), protocol.ModeProgress) != isWatched {
			t.Errorf("watched: %t; the modes are %q, and the error is %v", isWatched, modes.String(), err)
		}
		if isWatched && last.Summary() != "3 done, 4 left" {
			t.Errorf("the last snapshot is %+v", last)
		}
	}
}
