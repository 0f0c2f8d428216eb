package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
)

// MaxCPUProfile is the longest CPU profile that a client can request.
const MaxCPUProfile = time.Minute

// Profiles lists the profiles that the client port serves. They contain call stacks and counts, but no data.
var Profiles = []string{"goroutine", "heap", "cpu"}

// hiddenValue replaces the value of a setting that may contain a secret.
const hiddenValue = "(hidden)"

// publicSettings lists the text settings whose values a report may contain. A new setting is hidden until it is
// listed here.
var publicSettings = strings.Fields(`data listen advertise peer_listen peer_advertise join replaces take_over profile keys
	secret_key_file debug_listen metrics_listen log_level log_format drain tls_cert_file tls_key_file tls_client_ca_file
	tls_min_version allow_addresses allow_hosts backup backup_recipient trace_url`)

// publicVariables lists the environment variables that a report contains, besides the settings.
var publicVariables = strings.Fields(`GOGC GOMAXPROCS GOMEMLIMIT OTEL_EXPORTER_OTLP_ENDPOINT OTEL_EXPORTER_OTLP_PROTOCOL
	OTEL_EXPORTER_OTLP_TRACES_ENDPOINT OTEL_EXPORTER_OTLP_TRACES_PROTOCOL OTEL_SDK_DISABLED OTEL_TRACES_EXPORTER
	OTEL_TRACES_SAMPLER OTEL_TRACES_SAMPLER_ARG`)

// settingsReport describes how a node runs, without secrets.
type settingsReport struct {
	Version     string                     `json:"version"`
	Go          string                     `json:"go"`
	Platform    string                     `json:"platform"`
	CPUs        int                        `json:"cpus"`
	Settings    map[string]reportedSetting `json:"settings"`
	Environment map[string]string          `json:"environment"`
}

type reportedSetting struct {
	Value  any    `json:"value"`
	Origin string `json:"origin,omitempty"` // empty for a default
}

// mountDiagnostics serves the paths that "pawl doctor bundle" reads.
func (n *Node) mountDiagnostics(cfg Config, version string) {
	n.api.Mount("GET /debug/settings", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		_ = encoder.Encode(reportSettings(cfg, version)) // fails only if the client is gone
	}))
	n.api.Mount("GET /debug/profiles/{name}", http.HandlerFunc(serveProfile))
}

func reportSettings(cfg Config, version string) settingsReport {
	report := settingsReport{
		Version: version, Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, CPUs: runtime.GOMAXPROCS(0),
		Settings: map[string]reportedSetting{}, Environment: map[string]string{},
	}
	for _, s := range settings(&cfg) {
		value := s.value.Interface()
		if s.value.Kind() == reflect.String && !s.value.IsZero() {
			if value = hiddenValue; slices.Contains(publicSettings, s.name) {
				value = withoutCredentials(s.value.String())
			}
		}
		report.Settings[s.name] = reportedSetting{value, cfg.origins[s.name]}
	}
	for _, name := range publicVariables {
		if value, ok := os.LookupEnv(name); ok {
			report.Environment[name] = withoutCredentials(value)
		}
	}
	return report
}

// withoutCredentials reduces a URL to its scheme and host, because services also put tokens into paths. It returns
// other text unchanged.
func withoutCredentials(text string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	u, err := url.Parse(text)
	if err != nil {
		return hiddenValue
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host}).String()
}

func serveProfile(w http.ResponseWriter, r *http.Request) {
	var profile bytes.Buffer
	switch name := r.PathValue("name"); {
	case !slices.Contains(Profiles, name):
		http.Error(w, fmt.Sprintf("name: %q is not one of %s", name, strings.Join(Profiles, ", ")), http.StatusNotFound)
		return
	case name == "cpu":
		limit := int(MaxCPUProfile.Seconds())
		seconds, err := strconv.Atoi(r.URL.Query().Get("seconds"))
		if err != nil || seconds < 1 || seconds > limit {
			http.Error(w, fmt.Sprintf("seconds: must be a number from 1 to %d", limit), http.StatusBadRequest)
			return
		}
		if err := pprof.StartCPUProfile(&profile); err != nil {
			http.Error(w, "another CPU profile of this process is running", http.StatusConflict)
			return
		}
		syncx.Sleep(r.Context(), time.Duration(seconds)*time.Second)
		pprof.StopCPUProfile()
	default:
		_ = pprof.Lookup(name).WriteTo(&profile, 0) // a buffer does not fail
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	_, _ = profile.WriteTo(w) // fails only if the client is gone
}
