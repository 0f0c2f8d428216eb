package server

import (
	"fmt"
	"log/slog"

	"github.com/pawlhq/pawl/internal/connlimit"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/meter"
)

const (
	// One file descriptor in reservedShare, within these bounds, is not available to the client port. Storage, the
	// other ports and outgoing connections use these descriptors.
	reservedShare = 8
	minReserved   = 256
	maxReserved   = 4096
	// minConnections leaves connections for ordinary requests besides the spare ones of package connlimit.
	minConnections = 16
	// The metrics and debug ports each get one descriptor in auxiliaryShare, within these bounds.
	auxiliaryShare = 64
	minAuxiliary   = 4
	maxAuxiliary   = 256
)

// connectionLimits holds the limiters of a node's HTTP ports. The peer port has its own in package peer.
type connectionLimits struct {
	client  *connlimit.Limiter
	metrics *connlimit.Limiter // nil without metrics_listen
	debug   *connlimit.Limiter // nil without debug_listen
}

func newConnectionLimits(cfg Config, log *slog.Logger) connectionLimits {
	descriptors := platform.DescriptorLimit()
	clients := defaultMaxConnections(descriptors)
	if cfg.MaxConnections > clients {
		log.Warn("max_connections may leave too few file descriptors for storage and peers; raise the descriptor limit",
			"max_connections", cfg.MaxConnections, "default", clients, "descriptor_limit", descriptors)
	}
	if cfg.MaxConnections > 0 {
		clients = cfg.MaxConnections
	}
	l := connectionLimits{client: connlimit.New("client", clients, log)}
	auxiliary := min(max(descriptors/auxiliaryShare, minAuxiliary), maxAuxiliary)
	if cfg.MetricsListen != "" {
		l.metrics = connlimit.New("metrics", auxiliary, log)
	}
	if cfg.DebugListen != "" {
		l.debug = connlimit.New("debug", auxiliary, log)
	}
	return l
}

// SharedMaxConnections returns the value of Config.MaxConnections for each of several nodes in one process.
func SharedMaxConnections(nodes int) int {
	return defaultMaxConnections(platform.DescriptorLimit() / nodes)
}

// defaultMaxConnections returns the limit of the client port. Clients get at least a quarter of the descriptors.
func defaultMaxConnections(descriptors int) int {
	reserved := min(max(descriptors/reservedShare, minReserved), maxReserved)
	return max(descriptors-reserved, descriptors/4, minConnections)
}

func (c *Config) checkMaxConnections() error {
	if c.MaxConnections != 0 && c.MaxConnections < minConnections {
		return c.bad("max_connections", fmt.Sprintf("%d is too low; use at least %d, or 0 for the default", c.MaxConnections, minConnections))
	}
	return nil
}

// connectionMetrics returns the metrics of the connection limit of each open port.
func (n *Node) connectionMetrics() []meter.Sample {
	ports := []connlimit.Stats{n.parts.Net.HandshakeStats()}
	for _, l := range []*connlimit.Limiter{n.limits.client, n.limits.metrics, n.limits.debug} {
		if l != nil {
			ports = append(ports, l.Stats())
		}
	}
	var all []meter.Sample
	for _, s := range ports {
		all = append(all,
			meter.PortConnections.Is(float64(s.Open), s.Port),
			meter.PortConnectionLimit.Is(float64(s.Limit), s.Port),
			meter.PortDrops.Is(float64(s.Unauthenticated), s.Port, "unauthenticated"),
			meter.PortDrops.Is(float64(s.Idle), s.Port, "idle"),
			meter.PortDrops.Is(float64(s.Refused), s.Port, "busy"))
	}
	return all
}
