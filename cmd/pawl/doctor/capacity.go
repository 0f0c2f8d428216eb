package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/meter"
)

const (
	// busiestApply is the share of the time that the apply goroutine can work before commands queue up.
	busiestApply = 0.7
	// shortestUptime keeps the log replay of a recent start from counting as load.
	shortestUptime = 10 * time.Minute
	// longestSnapshot is the snapshot duration that defines the supported amount of open data.
	longestSnapshot = 5 * time.Minute
	// nearLimit is the used share from which a limit needs attention.
	nearLimit = 0.8
)

// Usage is the used share of one limit of the cluster, on the node that is closest to that limit.
type Usage struct {
	Limit string  `json:"limit"` // "apply time", "memory", "snapshot time" or "disk"
	Node  string  `json:"node"`
	Used  float64 `json:"used"` // 1 means that the limit is reached
}

// capacityLimits lists the limits of docs/capacity.md.
var capacityLimits = []struct {
	name string
	// warns is false if the node's health checks already report a shortage.
	warns bool
	// read returns a total of 0 if the node has no such limit.
	read func(meter.Reading) (used, total float64)
}{
	{"memory", false, func(m meter.Reading) (float64, float64) {
		return m.Value(meter.MemoryLive), m.Value(meter.MemoryLimit)
	}},
	{"disk", false, func(m meter.Reading) (float64, float64) {
		size := m.Value(meter.DiskSize)
		return size - m.Value(meter.DiskFree) + m.Value(meter.DiskNeeded), size
	}},
	{"apply time", true, func(m meter.Reading) (float64, float64) {
		mean, entries := m.Mean(meter.Apply)
		return mean * float64(entries), busiestApply * max(uptime(m), shortestUptime).Seconds()
	}},
	{"snapshot time", true, func(m meter.Reading) (float64, float64) {
		mean, _ := m.Mean(meter.SnapshotTimes)
		return max(mean, m.Value(meter.SnapshotBytes)/snapshotRate), longestSnapshot.Seconds()
	}},
}

// snapshotRate, in bytes per second, estimates the duration of the newest snapshot. The mean lags while State grows.
const snapshotRate = 64 << 20

func uptime(m meter.Reading) time.Duration {
	return time.Since(time.Unix(int64(m.Named("process_start_time_seconds")), 0))
}

// capacity fills in Capacity, and warns of limits that are near.
func (r *Report) capacity(nodes []*node) {
	for _, limit := range capacityLimits {
		var worst Usage
		for _, n := range nodes {
			if n.metrics == nil {
				continue
			}
			if used, total := limit.read(n.metrics); total > 0 && used/total >= worst.Used {
				worst = Usage{Limit: limit.name, Node: n.addr, Used: used / total}
			}
		}
		if worst.Node == "" {
			continue
		}
		r.Capacity = append(r.Capacity, worst)
		if limit.warns && worst.Used >= nearLimit {
			r.add(Warning, worst.Node, fmt.Sprintf("%s is at %.0f%% of the limit of one cluster", limit.name, 100*worst.Used), "docs/capacity.md#near-a-limit")
		}
	}
	slices.SortStableFunc(r.Capacity, func(a, b Usage) int { return cmp.Compare(b.Used, a.Used) })
}

// CapacitySummary returns one line that names the nearest limit, or "" if no node reported its metrics.
func (r *Report) CapacitySummary() string {
	if len(r.Capacity) == 0 {
		return ""
	}
	var others []string
	for _, u := range r.Capacity[1:] {
		others = append(others, fmt.Sprintf("%s %.0f%%", u.Limit, 100*u.Used))
	}
	return fmt.Sprintf("nearest limit: %s, %.0f%% used (%s)", r.Capacity[0].Limit, 100*r.Capacity[0].Used, strings.Join(others, ", "))
}
