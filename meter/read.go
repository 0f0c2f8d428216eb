package meter

import (
	"fmt"
	"io"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// Reading holds the metrics that a node reported. A missing metric reads as 0.
type Reading map[string]reading

// reading is one sample.
type reading struct {
	value float64 // for a histogram, the sum
	times uint64  // for a histogram, the count
}

// Read parses the output of Text.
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
			all[key(name, labels)] = reading{ // only one of the three types is set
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

// Value returns the value of a Gauge or Counter. Label values are in the order of the label names.
func (r Reading) Value(f *Figure, labels ...string) float64 { return r.Named(f.Name, labels...) }

// Has reports whether the node reported a metric without labels. An older node lacks newer metrics.
func (r Reading) Has(f *Figure) bool {
	_, ok := r[key(f.Name, nil)]
	return ok
}

// Named returns the value of a gauge or counter that this package does not declare.
func (r Reading) Named(name string, labels ...string) float64 { return r[key(name, labels)].value }

// Mean returns the mean of a histogram, in seconds, and its number of observations.
func (r Reading) Mean(f *Figure, labels ...string) (seconds float64, times uint64) {
	h := r[key(f.Name, labels)]
	return h.value / float64(max(1, h.times)), h.times
}
