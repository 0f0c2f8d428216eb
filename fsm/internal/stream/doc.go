// Package stream records what an execution emits while it runs: stream chunks, task logs and tracing spans.
//
// The chunks of an execution are stored in pages of about 16 KiB, which are spilled to disk when idle. State counts the
// chunks of each current lease, so a repeated request adds nothing. A node buffers nothing for a reader: an event wakes
// the reader, which continues from its cursor in a View. Streams and logs delete their oldest data at a size limit.
//
// The same table of pages holds the shared arguments of an execution; see AppendArguments.
//
// Each new leader proposes its tracing settings. The state machine decides the sampling and derives the ids of spans,
// so every node produces the same spans.
//
// The package apply calls the command functions. The package dispatch handles AppendChunks, which needs a lease, and
// calls AppendBatch. The packages that start and end work add the spans, and view reads the pages.
//
// Start reading at AppendBatch, AppendLogs, SetTracing and SampleExecution.
package stream
