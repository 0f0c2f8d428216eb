package server

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestSettingsReportContainsNoSecret(t *testing.T) {
	cfg := Defaults()
	for _, name := range []string{"token", "join_token", "cluster_key", "cluster_key_command", "secret_key"} {
		if err := cfg.Set(name, "hunter2", "flag"); err != nil {
			t.Fatal(err)
		}
	}
	cfg.Backup = "s3://user:hunter2@bucket/prefix?key=hunter2"
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "authorization=hunter2")
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "https://user:hunter2@127.0.0.1:4318/hunter2")
	report, err := json.Marshal(reportSettings(cfg, "1.2.3"))
	if err != nil || strings.Contains(string(report), "hunter2") {
		t.Fatalf("got %s and %v", report, err)
	}
	for _, want := range []string{`"cluster_key":{"value":"(hidden)","origin":"flag"}`, `"s3://bucket"`, `"https://127.0.0.1:4318"`, `"profile":{"value":"lan"}`} {
		if !strings.Contains(string(report), want) {
			t.Errorf("%s is missing from %s", want, report)
		}
	}
}

func TestInvalidProfileRequestsNameTheAllowedValues(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/{name}", serveProfile)
	for path, want := range map[string]string{"/cmdline": "goroutine, heap, cpu", "/cpu": "1 to 60", "/cpu?seconds=61": "1 to 60"} {
		w := httptest.NewRecorder()
		if mux.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil)); w.Code < 400 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: got %d %s, want %q", path, w.Code, w.Body, want)
		}
	}
}
