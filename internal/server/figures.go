package server

import (
	"slices"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/meter"
)

// figures gives what the parts of the node count.
func (n *Node) figures() []meter.Sample {
	c := n.sched.Counts()
	return slices.Concat(cluster.Figures(n.parts), n.uploader.Metrics(), n.work.Figures(), n.tls.metrics(), n.spans.Metrics(), n.connectionMetrics(), []meter.Sample{
		meter.Slots.Is(float64(c.Slots), "open"),
		meter.Slots.Is(float64(c.Held), "leased"),
		meter.Slots.Is(float64(c.Returning), "returning"),
		meter.Slots.Is(float64(c.Registered), "registered"),
		meter.Slots.Is(float64(c.Offered), "offered"),
		meter.Connections.Is(float64(c.Streams-c.Own), "worker"),
		meter.Build.Is(1, n.version),
	})
}
