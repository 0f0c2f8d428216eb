package meter

import (
	"fmt"
	"io"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// Reading is what a node has told of itself. What it did not tell is 0.
type Reading map[string]reading

// reading is one sample.
type reading struct {
	value float64 // the sum of a histogram
	times uint64  // of a histogram
}

// Read reads what Text writes.
func Read(r io.Reader) (Reading, error) {
	p := expfmt.NewTextParser(model.UTF8Validation)
	families, err := p.TextToMetricFamilies(r)
	if err != nil {
		return nil, fmt.Errorf("read metrics: %w", err)
	}
	all := Reading{}
	for name, f := range families {
		for _, m := range f.GetMetric() {
			labels := make([]string, len(m.GetLabel()))
			for i, l := range m.GetLabel() {
				labels[i] = l.GetValue()
			}
			all[key(name, labels)] = reading{ // of the three one is there
				value: m.GetGauge().GetValue() + m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum(),
				times: m.GetHistogram().GetSampleCount(),
			}
		}
	}
	return all, nil
}

func key(name string, labels []string) string {
	return strings.Join(append([]string{name}, labels...), "\x00")
}

// Value gives a Gauge or Counter; labels are in the order of their names.
func (r Reading) Value(f *Figure, labels ...string) float64 { return r.Named(f.Name, labels...) }

// Named gives a gauge or counter that is none of ours.
func (r Reading) Named(name string, labels ...string) float64 { return r[key(name, labels)].value }

// Mean gives how long something took on average, in seconds, and how often it happened.
func (r Reading) Mean(f *Figure, labels ...string) (seconds float64, times uint64) {
	h := r[key(f.Name, labels)]
	return h.value / float64(max(1, h.times)), h.times
}
