// Package monitoring tests the shipped alerts and dashboards with Prometheus and promtool. "make ship-alerts" tests the
// rules against simulated series, and "make ship-monitoring" also scrapes a real cluster.
package monitoring
