package gate

import (
	"net/http"
	"strings"

	"github.com/pawlhq/pawl/transport/mcpserver"
)

// The routes of StartAndWait and Wait for plain HTTP clients.
const (
	CallRoute       = "POST /call/{name}"
	CallResultRoute = "GET /call/{name}/{executionId}"
)

const (
	// CallbackPrefix starts the path of every callback URL.
	CallbackPrefix = "/callbacks/"
	// CallbackPostRoute receives the result of a callback.
	CallbackPostRoute = "POST " + CallbackPrefix + "{token}"
	// CallbackGetRoute serves a callback URL that is requested with GET.
	CallbackGetRoute = "GET " + CallbackPrefix + "{token}"
)

const (
	// MCPRoute receives MCP messages.
	MCPRoute = "POST " + mcpserver.Path
	// MCPStreamRoute refuses the event stream that an MCP client may request.
	MCPStreamRoute = "GET " + mcpserver.Path
	// ResourceMetadataRoute serves the OAuth metadata of the MCP endpoint.
	ResourceMetadataRoute = "GET " + mcpserver.MetadataPath
)

// DemandRoute serves autoscalers; see docs/autoscaling.md.
const DemandRoute = "GET /demand"

// RecordingRoute serves an execution as one JSON file, which docs/internals/protocol.md specifies.
const RecordingRoute = "GET /recordings/{executionId}"

// StreamEventsRoute is the route that serves the stream of an execution as server-sent events.
const StreamEventsRoute = "GET /streams/{executionId}"

// IsREST reports whether a path belongs to Conductor's API. Such paths bypass http.ServeMux, which would redirect
// a doubled slash, and clients do not follow redirects.
func IsREST(path string) bool {
	return strings.HasPrefix(path, "/api/") && !IsDelivery(path) || path == "/health" || path == "/metrics" || path == "/api-docs" ||
		strings.HasPrefix(path, "/actuator/") || strings.HasPrefix(path, "/swagger-ui")
}

// IsDelivery reports whether a path is that of a webhook or a callback, which have their own secrets.
func IsDelivery(path string) bool {
	return strings.HasPrefix(path, "/webhooks/") || strings.HasPrefix(path, "/webhook/") || strings.HasPrefix(path, "/api/webhook/") ||
		strings.HasPrefix(path, CallbackPrefix)
}

// isOwnDownload reports whether a page of this server's origin requests a stream or a recording. Such a request may use the
// console's cookie, because an EventSource and a link cannot set headers.
func isOwnDownload(r *http.Request, op *Operation) bool {
	return (op.Name == StreamEventsRoute || op.Name == RecordingRoute) && r.Header.Get("Sec-Fetch-Site") == "same-origin"
}
