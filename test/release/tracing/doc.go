// Package tracing tests OpenTelemetry tracing with real nodes, the Collector's receiver, and programs that
// use each Pawl SDK together with the OpenTelemetry SDK of its language. Run it with make ship-tracing.
//
// Each program in programs takes a prefix P for its names, and then a command:
//
//	work            serves the steps and functions below until SIGTERM
//	replay          does the same, but replays each function after every result
//	call ONE TWO    starts ONE, sends it the signal "go", runs TWO in a session, and waits for both
//
// The step P_work creates the span "user step", and P_flaky does the same but fails its first attempt. The
// functions P_flow and P_child create the span "user body" before and after each call. The attribute
// test.owner of these spans is the task id or the execution id, and test.point numbers the spans of a body.
// The command call creates the root spans "user start", "user signal" and "user run".
package tracing
