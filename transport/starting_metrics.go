package transport

import (
	"io"
	"net/http"

	"github.com/pawlhq/pawl/meter"
)

// writeMinimalMetrics answers a scraper whose credential the node cannot check yet. The credential may be invalid, so
// the response has only the version and the readiness, which /api/version and /readyz show to every caller.
func writeMinimalMetrics(w http.ResponseWriter, version string) {
	writeMetrics(w, meter.TextWithoutProcess, []meter.Sample{meter.Build.Is(1, version), meter.NodeReady.Holds(false)})
}

// StartingMetrics serves the metrics of a node that has not opened its cluster yet: those of the process, and
// those that own returns. It checks the host name, but no credential.
func StartingMetrics(hosts Hosts, version string, own func() []meter.Sample) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := hosts.check(r); err != nil {
			f := Describe(err)
			http.Error(w, f.Message, f.HTTP)
			return
		}
		writeMetrics(w, meter.Text, append(own(), meter.Build.Is(1, version), meter.NodeReady.Holds(false), meter.LeaderKnown.Holds(false)))
	})
}

func writeMetrics(w http.ResponseWriter, format func([]meter.Sample) (string, error), samples []meter.Sample) {
	text, err := format(samples)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, _ = io.WriteString(w, text) // fails only if the client has disconnected
}

func asksForMetrics(r *http.Request) bool {
	return r.Method == http.MethodGet && (r.URL.Path == "/metrics" || r.URL.Path == "/actuator/prometheus")
}

// isScrapeWithCredential reports whether a request for the metrics presents a token or a client certificate.
func isScrapeWithCredential(r *http.Request) bool {
	return asksForMetrics(r) && (r.Header.Get("Authorization") != "" || r.Header.Get("X-Authorization") != "" || certificateCaller(r.TLS) != nil)
}
