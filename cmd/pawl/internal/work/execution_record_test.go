package work

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestDownloadOfARecordingFailsVisibly(t *testing.T) {
	for want, handler := range map[string]http.HandlerFunc{
		"upgrade the node": func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>") },
		"no leader": func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "no leader", http.StatusServiceUnavailable)
		},
		"unexpected EOF": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.(http.Flusher).Flush()
			panic(http.ErrAbortHandler)
		},
	} {
		node := httptest.NewServer(handler)
		_, err := downloadRecording(t.Context(), node.Client(), node.URL, time.Minute, io.Discard)
		if node.Close(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestRecordWarnsOfOmittedChildren(t *testing.T) {
	for last, warns := range map[string]bool{"\n}\n": true, "}}]\n}\n": false} {
		var end recordingEnd
		for _, part := range []string{strings.Repeat(" ", 100) + `,"omitted`, `Children":12`, last} {
			_, _ = end.Write([]byte(part))
		}
		if got := end.warning(); strings.Contains(got, "omits 12 ") != warns {
			t.Errorf("ending in %q: got the warning %q", last, got)
		}
	}
}
