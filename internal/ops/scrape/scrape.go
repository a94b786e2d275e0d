// Package scrape reads the metrics of a node, of its cluster and of the Go runtime, and writes them
// in the text format of Prometheus. It gives each metric its name, its labels and its help.
//
//	var s scrape.Scrape
//	s.AddNode(ctx, nodeapi.Of(n))
//	text := s.AppendText(nil)
//
// It does not use Prometheus's client library: see docs/adr/observability.md.
//
// # Failures
//
// A scrape does not fail. It lacks the metrics that could not be read.
package scrape

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/observe"
)

// The types of metrics.
const (
	Counter   = "counter"
	Gauge     = "gauge"
	Histogram = "histogram"
)

// A Family is a metric with all its samples.
type Family struct {
	Name, Help, Type string
	Labels           []string // names
	Samples          []Sample
}

// A Sample is the value of a metric for one set of labels.
type Sample struct {
	Labels    []string // values
	Value     float64
	Durations *observe.Durations // instead of Value, in a histogram
}

// A Scrape collects metrics. The zero value is empty. It is not safe for concurrent use.
type Scrape struct {
	Families map[string]*Family // by name
}

// add adds a sample of a gauge or, if the name ends in _total, of a counter. labels has names and
// values in turn.
func (s *Scrape) add(name, help string, value float64, labels ...string) {
	metricType := Gauge
	if strings.HasSuffix(name, "_total") {
		metricType = Counter
	}
	s.addSample(name, help, metricType, Sample{Value: value}, labels)
}

func (s *Scrape) addHistogram(name, help string, d observe.Durations, labels ...string) {
	s.addSample(name, help, Histogram, Sample{Durations: &d}, labels)
}

func (s *Scrape) addSample(name, help, metricType string, sample Sample, labels []string) {
	if s.Families == nil {
		s.Families = map[string]*Family{}
	}
	f := s.Families[name]
	if f == nil {
		f = &Family{Name: name, Help: help, Type: metricType}
		s.Families[name] = f
	}

	for i := 0; i < len(labels); i += 2 {
		if len(f.Samples) == 0 {
			f.Labels = append(f.Labels, labels[i])
		}
		sample.Labels = append(sample.Labels, labelValue(labels[i+1]))
	}

	// Names that differ only in invalid UTF-8 are equal in the hub's answer; the first one stays.
	at, found := slices.BinarySearchFunc(f.Samples, sample, func(a, b Sample) int { return slices.Compare(a.Labels, b.Labels) })
	if !found {
		f.Samples = slices.Insert(f.Samples, at, sample)
	}
}

// labelValue returns a name as valid UTF-8. A checksum keeps the repaired names apart.
func labelValue(name string) string {
	if utf8.ValidString(name) {
		return name
	}
	return fmt.Sprintf("%s~%08x", strings.ToValidUTF8(name, "\uFFFD"), crc32.ChecksumIEEE([]byte(name)))
}

// ContentType is the media type of what AppendText writes.
const ContentType = "text/plain; version=0.0.4; charset=utf-8"

// AppendText appends the metrics, sorted by name and labels.
func (s *Scrape) AppendText(b []byte) []byte {
	escaper := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

	for _, name := range slices.Sorted(maps.Keys(s.Families)) {
		f := s.Families[name]
		b = fmt.Appendf(b, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", name, f.Help, f.Type)

		for _, sample := range f.Samples {
			labels := make([]string, 0, len(f.Labels)+1)
			for i, label := range f.Labels {
				labels = append(labels, label+`="`+escaper.Replace(sample.Labels[i])+`"`)
			}

			if f.Type == Histogram {
				b = appendHistogram(b, name, labels, sample.Durations)
			} else {
				b = appendLine(b, name, labels, sample.Value)
			}
		}
	}
	return b
}

func appendHistogram(b []byte, name string, labels []string, d *observe.Durations) []byte {
	buckets, count := d.Cumulative()
	bucket := name + "_bucket"
	for _, bound := range slices.Sorted(maps.Keys(buckets)) {
		b = appendLine(b, bucket, append(labels, fmt.Sprintf(`le="%g"`, bound)), float64(buckets[bound]))
	}

	b = appendLine(b, bucket, append(labels, `le="+Inf"`), float64(count))
	b = appendLine(b, name+"_sum", labels, d.Seconds)
	return appendLine(b, name+"_count", labels, float64(count))
}

func appendLine(b []byte, name string, labels []string, value float64) []byte {
	b = append(b, name...)
	if len(labels) > 0 {
		b = fmt.Appendf(b, "{%s}", strings.Join(labels, ","))
	}
	return append(strconv.AppendFloat(append(b, ' '), value, 'f', -1, 64), '\n')
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// snakeCase returns the name of a state or a kind as the value of a label.
func snakeCase(words string) string { return strings.ReplaceAll(words, " ", "_") }
