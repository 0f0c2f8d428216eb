// Package meter holds the figures that an operator watches. One table describes them all, and
// every part of a node may count for it; names and meanings are for ever, as people build
// alarms on them.
package meter

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"
)

// Kind says how a figure moves.
type Kind string

// The kinds.
const (
	Gauge     Kind = "gauge"     // goes up and down
	Counter   Kind = "counter"   // only grows, from 0 at the start of the process
	Durations Kind = "histogram" // how often something took how long, in seconds
)

// Figure describes one figure. All there are stand in the table of this package.
type Figure struct {
	Name   string
	Kind   Kind
	Help   string
	Labels []string

	desc *prometheus.Desc
}

// Sample is one value of a figure.
type Sample = prometheus.Metric

// Is gives a value of a Gauge or Counter, with one text for each label.
func (f *Figure) Is(value float64, labels ...string) Sample {
	kind := prometheus.GaugeValue
	if f.Kind == Counter {
		kind = prometheus.CounterValue
	}
	return prometheus.MustNewConstMetric(f.desc, kind, value, valid(labels)...)
}

// Holds is Is for what is true, which is 1, or not.
func (f *Figure) Holds(is bool, labels ...string) Sample {
	if is {
		return f.Is(1, labels...)
	}
	return f.Is(0, labels...)
}

// Took gives what a Histogram has counted.
func (f *Figure) Took(h *Histogram, labels ...string) Sample {
	counts := h.Since(new(Counts))
	upTo, count := cumulative(bounds[:], counts[:])
	return f.histogram(count, time.Duration(h.nanos.Load()).Seconds(), upTo, labels...)
}

func (f *Figure) histogram(count uint64, seconds float64, upTo map[float64]uint64, labels ...string) Sample {
	return prometheus.MustNewConstHistogram(f.desc, count, seconds, upTo, valid(labels)...)
}

// cumulative returns the number of observations up to each bound, and their total. The last count has no bound.
func cumulative(bounds []float64, counts []uint64) (upTo map[float64]uint64, total uint64) {
	upTo = make(map[float64]uint64, len(bounds))
	for i, n := range counts {
		if total += n; i < len(bounds) {
			upTo[bounds[i]] = total
		}
	}
	return upTo, total
}

// valid makes texts of others ones that the format can hold.
func valid(labels []string) []string {
	for i, l := range labels {
		labels[i] = strings.ToValidUTF8(l, "\ufffd")
	}
	return labels
}

// bounds are the upper ends of the buckets, in seconds: a sync of a fast disk takes less than
// the first, and what takes longer than the last has failed.
var bounds = [...]float64{0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60}

// Histogram counts how long things took. The zero value is ready, and its methods may be
// called by any goroutine.
type Histogram struct {
	counts [len(bounds) + 1]atomic.Uint64 // the last is of what took longer
	nanos  atomic.Int64
}

// Observe counts one.
func (h *Histogram) Observe(took time.Duration) {
	i := 0
	for i < len(bounds) && took.Seconds() > bounds[i] {
		i++
	}
	h.counts[i].Add(1)
	h.nanos.Add(int64(took))
}

// Counts is what a Histogram has counted, by bucket.
type Counts [len(bounds) + 1]uint64

// Since gives what was counted after mark, and moves mark to now.
func (h *Histogram) Since(mark *Counts) (c Counts) {
	for i := range c {
		now := h.counts[i].Load()
		c[i], mark[i] = now-mark[i], now
	}
	return c
}

// Quantile estimates the time that a share of them, above 0 and up to 1, stayed within, as if those
// of a bucket were spread evenly. It is 0 when there are none.
func (c Counts) Quantile(share float64) time.Duration {
	var rank, low float64
	for _, n := range c {
		rank += float64(n)
	}
	if rank *= share; rank == 0 {
		return 0
	}
	for i, high := range bounds {
		n := float64(c[i])
		if rank <= n {
			low += (high - low) * rank / n
			break
		}
		rank, low = rank-n, high
	}
	return time.Duration(low * float64(time.Second))
}

// samples are figures as the client library collects them.
type samples []Sample

// Describe says nothing ahead: which labels there are shows when they are collected.
func (samples) Describe(chan<- *prometheus.Desc) {}

// Collect gives them.
func (s samples) Collect(out chan<- prometheus.Metric) {
	for _, x := range s {
		out <- x
	}
}

// process are the figures of any Go program.
var process = sync.OnceValue(func() prometheus.Gatherer {
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
})

// Text writes figures in Prometheus' text format, version 0.0.4, and those of the process. With
// an error, which is a mistake of this program, it gives what could be written.
func Text(all []Sample) (string, error) { return text(all, process()) }

// TextWithoutProcess is Text without the metrics of the process.
func TextWithoutProcess(all []Sample) (string, error) { return text(all) }

func text(all []Sample, more ...prometheus.Gatherer) (string, error) {
	own := prometheus.NewRegistry()
	own.MustRegister(samples(all))
	families, err := append(prometheus.Gatherers{own}, more...).Gather()
	errs := []error{err}
	var b bytes.Buffer
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
			errs = append(errs, fmt.Errorf("write %s: %w", f.GetName(), err))
		}
	}
	return b.String(), errors.Join(errs...)
}
