// Package tracing exports the spans of the state machine over OTLP.
//
// Every node queues the spans of the entries that it applies. Only the leader sends them, and it commits a mark
// after each round of requests, so the next leader continues from that mark. A failover repeats at most
// MaxUnmarked spans, and the copies are equal. The exporter never delays an entry: if the receiver cannot keep up,
// the oldest spans are dropped and counted.
//
// Package internal/server connects the Exporter to the replica and to the leader's jobs.
package tracing
