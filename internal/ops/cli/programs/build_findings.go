package programs

// This file lets build and run warn of the faults that `distgear check` finds in a server.

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/toolchain"
)

const (
	maxWarnings = 10

	// checkPatience is how long a finished build waits for its check.
	checkPatience = time.Minute
)

// A besideCheck runs `distgear check` while the compiler works.
type besideCheck struct {
	*app
	done           chan struct{}
	whyParserIsOld string

	// These may be read when done is closed.
	findings []check.Finding
	err      error
}

// checkBeside begins the check of a server, and lets builder report it once the server has compiled.
//
// Nothing waits for the goroutine after cancel: its rules cannot be interrupted, and it holds only memory.
func (a *app) checkBeside(ctx context.Context, builder *build.Builder, p *programCall, targets []string) (cancel func()) {
	b := &besideCheck{app: a, done: make(chan struct{}), whyParserIsOld: builder.Toolchain().WhyParserIsOld()}
	builder.ApproveCopies = b.report
	a.warnOfOldParser(builder.Toolchain())

	ctx, cancel = context.WithCancel(ctx)
	options := check.Options{Dir: p.dir, BuildFlags: p.flags, Packages: targets, Copies: copiesToCheck(p.settings.Copies)}

	go func() {
		defer close(b.done)
		defer func() {
			if cause := recover(); cause != nil {
				b.err = fmt.Errorf("%v", cause)
			}
		}()

		var tools *toolchain.Toolchain
		if tools, b.err = toolchain.Find(ctx, options.Dir); b.err == nil {
			options.Go, options.Cache = tools.Plain, cacheOfFindings(tools)
			b.findings, b.err = check.Run(ctx, options)
		}
	}()
	return cancel
}

func cacheOfFindings(tools *toolchain.Toolchain) string {
	return filepath.Join(tools.Cache, "findings")
}

// report waits for the check, and prints its faults. It returns an error only if one of them refuses the build, or ctx ends.
func (b *besideCheck) report(ctx context.Context) error {
	select {
	case <-b.done:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(checkPatience):
		b.warnf("this server was not checked, since that takes too long: run `distgear check`")
		return nil
	}
	if b.err != nil && b.whyParserIsOld != "" {
		return toolchain.RefuseUnlessInsisted(b.Errs, fmt.Sprintf("this server could not be checked: %v\n%s", b.err, b.whyParserIsOld))
	}
	if b.err != nil {
		b.warnf("this server could not be checked, and may misbehave as copies: %v", b.err)
		return nil //nolint:nilerr // a fault of the check must not stop a build
	}

	if i := slices.IndexFunc(b.findings, check.Finding.RefusesBuild); i >= 0 {
		return command.Errorf(command.NeverRan, "%s; if it is harmless, set accept: %s", describeFinding(b.findings[i]), entryFor(b.findings[i]))
	}

	faults := slices.DeleteFunc(b.findings, func(f check.Finding) bool { return !f.IsFault() && f.Kind != check.Unused })
	for _, f := range faults[:min(len(faults), maxWarnings)] {
		b.warnf("%s", describeFinding(f))
	}
	if len(faults) > maxWarnings {
		b.warnf("`distgear check` lists %d more", len(faults)-maxWarnings)
	}
	if i := slices.IndexFunc(faults, check.Finding.IsFault); i >= 0 {
		b.warnf("%s", howToAccept(faults[i]))
	}
	return nil
}

func howToAccept(f check.Finding) string {
	return "to accept a finding, list it in distgear.yaml, as in: accept: " + entryFor(f)
}
