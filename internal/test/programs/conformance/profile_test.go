//go:build linux && (amd64 || arm64)

package conformance

import (
	"compress/gzip"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A CPU profile has the samples of every process, also of one that another launcher starts meanwhile.
// They have the labels of their goroutines, and one for their process.
func TestProfile_CoversAllProcesses(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "tools"), 1, func(r *run) {
		r.spreadAll()
		r.Args, r.Processes, r.Modes = []string{"joins"}, 2, []string{protocol.ModeVerify}
		input := r.openInput()
		r.Started = func(number int, p *os.Process) {
			if number != protocol.Home {
				fmt.Fprintln(input, p.Pid)
			}
		}

		ctx, cancel := context.WithCancel(t.Context())
		var late sync.WaitGroup
		defer late.Wait()
		defer cancel()

		options := launch.Options{Binary: r.Binary, Hub: r, Env: append(os.Environ(), r.Env...), Started: r.Started, ProcessName: "latecomer"}
		r.Stdout = onWrite(sync.OnceFunc(func() {
			late.Go(func() { _, _ = launch.Run(ctx, options) }) // home reports what becomes of it
		}))

		r.execute()
		r.wantExit(0)
		r.wantStderr(`\A\z`)
		r.wantSample("main.spin", "phase=work", "distgear=process 1 (")
		r.wantSample("main.spin", "phase=work", "distgear=process 2 (")
		r.wantSample("main.spin", "phase=work", "distgear=process 3 (latecomer on ")
	})
}

// A member that leaves sends its samples first. One that dies is named, and does not hold up the profile.
func TestProfile_OutlivesAMember(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "tools")
	for _, what := range []mishap{left, killed} {
		t.Run(string(what), func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.spreadAll()
				r.Args, r.Processes, r.Modes = []string{string(what)}, 2, nil
				r.executeAndStrikeWhenReady(what)
				r.wantExit(0)

				if what == left {
					r.wantStderr(`\A\z`)
					r.wantSample("main.spin", "distgear=process 2 (")
					return
				}
				r.wantStderr(`the CPU profile lacks samples of process 2 \(`)
				r.wantSample("main.spin", "distgear=process 1 (")
			})
		})
	}
}

// wantSample requires a sample with functions and labels that begin as given, in the profile that the
// program has printed behind its first line.
func (r *run) wantSample(prefixes ...string) {
	r.t.Helper()
	_, profile, _ := strings.Cut(r.stdout.String(), "\n")
	samples := parseProfile(r.t, profile)

	for _, sample := range samples {
		lacks := func(prefix string) bool {
			return !slices.ContainsFunc(sample, func(s string) bool { return strings.HasPrefix(s, prefix) })
		}
		if !slices.ContainsFunc(prefixes, lacks) {
			return
		}
	}
	r.t.Fatalf("no sample has %q\n%s\nsamples: %q", prefixes, r.settings(), samples)
}

// parseProfile returns the functions and the labels, as key=value, of each sample. The go command would
// have to build its tool pprof first, which takes longer than all these tests.
func parseProfile(t *testing.T, compressed string) (samples [][]string) {
	// The numbers of fields in profile.proto.
	const (
		profileSample, profileLocation, profileFunction, profileString = 2, 4, 5, 6
		sampleLocation, sampleLabel                                    = 1, 3
		labelKey, labelValue                                           = 1, 2
		id, locationLine, lineFunction, functionName                   = 1, 4, 1, 2
	)
	reader, err := gzip.NewReader(strings.NewReader(compressed))
	must(t, err)
	whole, err := io.ReadAll(reader)
	must(t, err)

	profile := parseMessage(whole)
	text := func(m message, field uint64) string { return string(profile[profileString][m.number(field)]) }
	functions, locations := map[uint64]string{}, map[uint64][]string{}
	for _, function := range profile.messages(profileFunction) {
		functions[function.number(id)] = text(function, functionName)
	}
	for _, location := range profile.messages(profileLocation) {
		for _, line := range location.messages(locationLine) {
			locations[location.number(id)] = append(locations[location.number(id)], functions[line.number(lineFunction)])
		}
	}

	for _, sample := range profile.messages(profileSample) {
		var parts []string
		for _, location := range sample.numbers(sampleLocation) {
			parts = append(parts, locations[location]...)
		}
		for _, label := range sample.messages(sampleLabel) {
			parts = append(parts, text(label, labelKey)+"="+text(label, labelValue))
		}
		samples = append(samples, parts)
	}
	return samples
}

// A message has the encoded values of a protocol buffer, by the number of their field.
type message map[uint64][][]byte

// parseMessage knows the two types that a profile has: numbers, and bytes with a length.
func parseMessage(rest []byte) message {
	const withLength = 2
	m := message{}
	for len(rest) > 0 {
		key, size := binary.Uvarint(rest)
		rest = rest[size:]
		value, size := binary.Uvarint(rest)
		if key&7 == withLength {
			rest, size = rest[size:], int(value)
		}
		m[key>>3], rest = append(m[key>>3], rest[:size]), rest[size:]
	}
	return m
}

func (m message) messages(field uint64) (list []message) {
	for _, value := range m[field] {
		list = append(list, parseMessage(value))
	}
	return list
}

func (m message) numbers(field uint64) (list []uint64) {
	for rest := slices.Concat(m[field]...); len(rest) > 0; {
		number, size := binary.Uvarint(rest)
		list, rest = append(list, number), rest[size:]
	}
	return list
}

func (m message) number(field uint64) uint64 { return append(m.numbers(field), 0)[0] }
