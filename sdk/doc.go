// Package pawl is the Go SDK for Pawl. It starts executions, waits for their results, and runs
// workers for their tasks. A workflow is either a JSON definition or a durable function: see
// NewDurable, NewStep and Serve.
//
// Options in code set the defaults of a step (Retries, StepTimeout) and the triggers of a function (Cron, OnEvent).
// WithResource, WithMiddleware, WithRequestContext and NewTaskLogHandler connect steps to the application. A long step
// saves its progress with Checkpoint.
//
// NewRequest declares a message that a running function answers. NewEntity declares durable state by key, whose methods
// run one at a time. NewCallback waits for a POST to a URL. Target has the ways to call a request or a method.
//
// NewInlineStep declares a step whose body is a closure. Tool publishes a function as an MCP tool. Execution.Record
// downloads a recording, and Replay runs it without a cluster.
//
// The public Go API consists of this package, sdk/sdktest, sdk/pawlotel and the generated packages
// below proto/gen. All other packages of the module are internal to the server and may change in any
// release.
//
// Create one Client per process; it is safe for concurrent use. The client discovers the leader,
// follows it after an election, and fails over when a node is down. Behind a proxy without
// end-to-end HTTP/2, it falls back to HTTP/1.1 and polling.
//
// Every write has a request id, so the client can retry it until it gets a response, and the
// cluster applies it only once. The outcome is unknown only if the context ends first; the error
// is then ErrUnknownOutcome. A Worker's reports are fenced by the task's lease, and are retried
// until the cluster accepts or rejects them.
//
// Tasks run at least once. After a lease expires, the cluster may dispatch the task again while
// the earlier handler is still running. Task.Lease is a fencing token: store it with side effects
// to reject writes from the earlier handler.
//
// Payloads are JSON objects. Definition and Handle map them to Go types. A field of type Sealed is
// encrypted with keys that the cluster never receives.
//
// On a secure cluster, set PAWL_TOKEN and PAWL_CA_FILE, or use WithToken and WithCAFile.
// To select a namespace, set PAWL_NAMESPACE or use WithNamespace.
package pawl
