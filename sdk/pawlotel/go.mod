// A separate module, so that programs without tracing do not depend on OpenTelemetry.
module github.com/pawlhq/pawl/sdk/pawlotel

go 1.26.0

replace github.com/pawlhq/pawl => ../..

require (
	github.com/pawlhq/pawl v0.0.0
	go.opentelemetry.io/otel v1.47.0
	go.opentelemetry.io/otel/trace v1.47.0
)

require (
	connectrpc.com/connect v1.21.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)
