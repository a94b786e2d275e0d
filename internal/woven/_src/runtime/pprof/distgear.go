package pprof

// A woven program has one CPU profile, which home writes. member/profile.go brings it the samples of the
// members. Each sample gets a label that names its process.

import (
	"context"
	"internal/abi"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"io"
	"runtime"
	"unsafe"
)

// dgProcessLabel is the key of that label. Programs may use "process" themselves.
const dgProcessLabel = "distgear"

// A record of Go's profiler has these words, and then the stack.
const (
	dgRecordLength = iota
	dgRecordTime
	dgRecordCount
	dgRecordStack
)

func init() { member.ReadSamples = dgReadSamples }

func StartCPUProfile(w io.Writer) (err error) {
	member.AtHome(func() { err = StartCPUProfileNative(w) })
	return err
}

func StopCPUProfile() { member.AtHome(StopCPUProfileNative) }

// dgOwnTags is nil unless home's profile is one of a program run. It has, for each tag of home's
// samples, one with the label of the process.
var dgOwnTags map[unsafe.Pointer]unsafe.Pointer

func dgStartMembers() {
	if runtime.DGProcess != 0 {
		dgOwnTags = map[unsafe.Pointer]unsafe.Pointer{}
		member.StartProfile()
	}
}

// dgReadProfile is readProfile for all processes. The members' records come last.
func dgReadProfile() (data []uint64, tags []unsafe.Pointer, eof bool) {
	data, ownTags, eof := readProfile()
	if dgOwnTags == nil {
		return data, ownTags, eof
	}

	for _, tag := range ownTags {
		if dgOwnTags[tag] == nil {
			dgOwnTags[tag] = dgTag(dgLabelsOf(tag), member.ThisProcess())
		}
		tags = append(tags, dgOwnTags[tag])
	}
	if !eof {
		return data, tags, false
	}

	dgOwnTags = nil
	data = data[:len(data):len(data)] // it may lie in the profiler's buffer
	for _, m := range member.FinishProfile() {
		for sample, count := range m.Samples {
			stack, labels := dgDecodeSample(sample)
			data = append(append(data, uint64(dgRecordStack+len(stack)), 0, count), stack...)
			tags = append(tags, dgTag(labels, m.Process))
		}
	}
	return data, tags, true
}

// dgReadSamples is readProfile for a member.
func dgReadSamples() (samples member.Samples, last bool) {
	data, tags, last := readProfile()

	samples = member.Samples{}
	for _, tag := range tags {
		record := data[:data[dgRecordLength]]
		data = data[len(record):]

		// The first record has the rate and no stack.
		count, stack := record[dgRecordCount], record[dgRecordStack:]
		if len(stack) == 0 {
			continue
		}

		// A record without a count says how many samples the profiler has had no room for.
		if count == 0 {
			count, stack = stack[0], []uint64{uint64(abi.FuncPCABIInternal(lostProfileEvent) + 1)}
		}
		samples[dgEncodeSample(stack, dgLabelsOf(tag))] += count
	}
	return samples, last
}

func dgEncodeSample(stack []uint64, labels []string) string {
	var w protocol.Writer
	w.Uint(uint64(len(stack)))
	for _, pc := range stack {
		w.Uint(pc)
	}
	for _, text := range labels {
		w.Text(text)
	}
	return string(w)
}

func dgDecodeSample(sample string) (stack []uint64, labels []string) {
	r := protocol.Reader{Rest: []byte(sample)}
	for range r.Uint() {
		stack = append(stack, r.Uint())
	}
	for len(r.Rest) > 0 {
		labels = append(labels, r.Text())
	}
	return stack, labels
}

// dgLabelsOf returns the keys and values that a tag stands for, in turn.
func dgLabelsOf(tag unsafe.Pointer) (labels []string) {
	ForLabels(context.WithValue(context.Background(), labelContextKey{}, (*labelMap)(tag)), func(key, value string) bool {
		labels = append(labels, key, value)
		return true
	})
	return labels
}

// dgTag is the reverse of dgLabelsOf, and adds the label of a process.
func dgTag(labels []string, process string) unsafe.Pointer {
	ctx := WithLabels(context.Background(), Labels(append(labels, dgProcessLabel, process)...))
	return unsafe.Pointer(ctx.Value(labelContextKey{}).(*labelMap))
}
