package tracing

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// defaultTimeout is the default of the OTLP specification for one request.
	defaultTimeout = 10 * time.Second
	// maxTimeout keeps a receiver that hangs from stopping the export for long.
	maxTimeout = 10 * time.Minute
)

// Config is the tracing configuration of one node. The zero value turns tracing off.
type Config struct {
	// Sampling is proposed to the cluster while this node is the leader.
	Sampling fsm.TracingSettings
	// Version is the version of Pawl, for the User-Agent header.
	Version string
	// NamespaceName returns the name of a namespace other than the default one, even if it has been deleted.
	NamespaceName func(fsm.Namespace) string

	url      *url.URL // of the HTTP endpoint for traces, or of the gRPC server
	grpc     bool
	gzip     bool
	header   http.Header
	timeout  time.Duration
	tls      *tls.Config
	resource map[string]string
	ignored  []error // the variables with unsupported values
}

// VariableError reports an environment variable with an unusable value. It never contains a header value.
type VariableError struct{ Name, Problem string }

// Error names the variable.
func (e *VariableError) Error() string { return e.Name + ": " + e.Problem }

// environment reads variables and keeps the first error and all warnings.
type environment struct {
	lookup  func(string) (string, bool)
	err     *VariableError
	ignored []error
}

// variable is an environment variable. An empty value means that it is not set.
type variable struct{ name, value string }

// ReadConfig reads the standard OTEL_ variables. Tracing is off unless an endpoint is set, and no other variable
// is checked in that case. As the specification requires, an unsupported value is ignored with a warning. The
// endpoint, the headers and the TLS files have no safe default, so an invalid one returns a *VariableError.
func ReadConfig(lookup func(string) (string, bool)) (Config, error) {
	e := &environment{lookup: lookup}
	endpoint := e.exporter("ENDPOINT")
	if endpoint.value == "" || e.disabled() {
		return Config{}, nil
	}
	c := Config{
		grpc: e.choice(e.exporter("PROTOCOL"), "http/protobuf", "grpc") == "grpc",
		gzip: e.choice(e.exporter("COMPRESSION"), "none", "gzip") == "gzip",
	}
	c.url = e.endpoint(endpoint, c.grpc)
	c.Sampling, c.header, c.timeout, c.tls, c.resource = e.sampling(), e.header(), e.timeout(), e.tls(), e.resource()
	if e.err != nil {
		return Config{}, e.err
	}
	c.ignored = e.ignored
	return c, nil
}

// disabled reports whether a variable turns tracing off. OTEL_TRACES_EXPORTER is a comma-separated list.
func (e *environment) disabled() bool {
	exporters := e.get("OTEL_TRACES_EXPORTER")
	for name := range strings.SplitSeq(exporters.value, ",") {
		if e.choice(variable{exporters.name, strings.TrimSpace(name)}, "otlp", "none") == "none" {
			return true
		}
	}
	return e.choice(e.get("OTEL_SDK_DISABLED"), "false", "true") == "true"
}

func (e *environment) get(name string) variable {
	value, _ := e.lookup(name)
	return variable{name, strings.TrimSpace(value)}
}

// exporter returns the variable for traces if it is set, and otherwise the one for all signals.
func (e *environment) exporter(suffix string) variable {
	if v := e.get("OTEL_EXPORTER_OTLP_TRACES_" + suffix); v.value != "" {
		return v
	}
	return e.get("OTEL_EXPORTER_OTLP_" + suffix)
}

func (e *environment) fail(v variable, format string, args ...any) {
	if e.err == nil {
		e.err = &VariableError{Name: v.name, Problem: fmt.Sprintf(format, args...)}
	}
}

func (e *environment) ignore(v variable, format string, args ...any) {
	e.ignored = append(e.ignored, &VariableError{Name: v.name, Problem: fmt.Sprintf(format, args...)})
}

// choice returns one of the allowed values. The first one is the default, which also replaces an unsupported value.
func (e *environment) choice(v variable, allowed ...string) string {
	value := cmp.Or(strings.ToLower(v.value), allowed[0])
	if last := len(allowed) - 1; !slices.Contains(allowed, value) {
		e.ignore(v, "%q is not supported; use %s or %s", v.value, strings.Join(allowed[:last], ", "), allowed[last])
		return allowed[0]
	}
	return value
}

func (e *environment) endpoint(v variable, grpc bool) *url.URL {
	text := v.value
	if grpc && !strings.Contains(text, "://") { // gRPC exporters also accept HOST:PORT
		if e.choice(e.exporter("INSECURE"), "false", "true") == "true" {
			text = "http://" + text
		} else {
			text = "https://" + text
		}
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		e.fail(v, "must be an http or https URL with a host, such as http://collector:4318")
	case u.User != nil:
		e.fail(v, "must not contain credentials; put them into OTEL_EXPORTER_OTLP_HEADERS")
	case grpc:
		return &url.URL{Scheme: u.Scheme, Host: u.Host}
	case !strings.Contains(v.name, "_TRACES_"):
		return u.JoinPath("v1", "traces")
	}
	return u
}

func (e *environment) sampling() fsm.TracingSettings {
	sampler := e.choice(e.get("OTEL_TRACES_SAMPLER"),
		"parentbased_always_on", "parentbased_always_off", "parentbased_traceidratio", "always_on", "always_off", "traceidratio")
	s := fsm.TracingSettings{On: true, Threshold: fsm.SampleAll}
	sampler, s.ByParent = strings.CutPrefix(sampler, "parentbased_")
	switch v := e.get("OTEL_TRACES_SAMPLER_ARG"); {
	case sampler == "always_off":
		s.Threshold = 0
	case sampler == "traceidratio" && v.value != "":
		ratio, err := strconv.ParseFloat(v.value, 64)
		if err == nil && ratio >= 0 && ratio <= 1 {
			s.Threshold = uint64(ratio * float64(fsm.SampleAll))
		} else {
			e.ignore(v, "%q is not a number from 0 to 1", v.value)
		}
	}
	return s
}

func (e *environment) timeout() time.Duration {
	v := e.exporter("TIMEOUT")
	if v.value == "" {
		return defaultTimeout
	}
	millis, err := strconv.ParseInt(v.value, 10, 64)
	if err != nil || millis < 0 || millis > maxTimeout.Milliseconds() {
		e.ignore(v, "%q is not a number of milliseconds from 0 to %d", v.value, maxTimeout.Milliseconds())
		return defaultTimeout
	}
	return cmp.Or(time.Duration(millis)*time.Millisecond, maxTimeout) // the specification defines 0 as no limit
}

// pairs reads a comma-separated list of KEY=VALUE, whose values are percent-encoded. If an item is malformed, it
// calls report and returns no pairs.
func (v variable) pairs(report func(variable, string, ...any)) map[string]string {
	pairs := map[string]string{}
	for i, pair := range strings.Split(v.value, ",") {
		if strings.TrimSpace(pair) == "" {
			continue
		}
		key, encoded, ok := strings.Cut(pair, "=")
		value, err := url.PathUnescape(strings.TrimSpace(encoded))
		if key = strings.TrimSpace(key); !ok || key == "" || err != nil {
			report(v, "item %d is not KEY=VALUE with a percent-encoded value", i+1)
			return map[string]string{}
		}
		pairs[key] = value
	}
	return pairs
}

func (e *environment) header() http.Header {
	v, header := e.exporter("HEADERS"), http.Header{}
	for name, value := range v.pairs(e.fail) {
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			e.fail(v, "a name or a value contains a character that HTTP headers do not allow")
		}
		header.Set(name, value)
	}
	return header
}

func (e *environment) resource() map[string]string {
	attributes := e.get("OTEL_RESOURCE_ATTRIBUTES").pairs(e.ignore)
	attributes["service.name"] = cmp.Or(e.get("OTEL_SERVICE_NAME").value, attributes["service.name"], "pawl")
	return attributes
}

func (e *environment) tls() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if v := e.exporter("CERTIFICATE"); v.value != "" {
		config.RootCAs = x509.NewCertPool()
		if pem, err := os.ReadFile(v.value); err != nil {
			e.fail(v, "%v", err)
		} else if !config.RootCAs.AppendCertsFromPEM(pem) {
			e.fail(v, "%s contains no PEM certificate", v.value)
		}
	}
	switch certificate, key := e.exporter("CLIENT_CERTIFICATE"), e.exporter("CLIENT_KEY"); {
	case certificate.value == "" && key.value != "":
		e.fail(key, "also needs %s", certificate.name)
	case certificate.value != "" && key.value == "":
		e.fail(certificate, "also needs %s", key.name)
	case certificate.value != "":
		// Each connection reads the files again, because client certificates are often short-lived.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := tls.LoadX509KeyPair(certificate.value, key.value)
			return &pair, err
		}
		if _, err := config.GetClientCertificate(nil); err != nil {
			e.fail(certificate, "%v", err)
		}
	}
	return config
}
