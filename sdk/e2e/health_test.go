package e2e

import (
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

// probeStatus returns the HTTP status of a probe, or 0 if the request fails.
func probeStatus(s *site, url string) int {
	req, err := http.NewRequestWithContext(s.ctx, http.MethodGet, url, nil)
	s.must(err)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	s.must(resp.Body.Close())
	return resp.StatusCode
}

func TestOutageFailsOnlyTheReadinessProbe(t *testing.T) {
	s := newSite(t, 1)
	listener, err := new(net.ListenConfig).Listen(s.ctx, "tcp", "127.0.0.1:0")
	s.must(err)
	address := listener.Addr().String()
	for address, want := range map[string]string{address: "give each worker its own", "8081": "want HOST:PORT"} {
		w := pawl.NewWorker(s.Client, pawl.WithHealthAddress(address))
		w.Add(double)
		if err := w.Run(s.ctx); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", address, err, want)
		}
	}
	s.must(listener.Close())
	await := func(path string, want int) {
		testwait.Until(t, "the status of "+path, func() bool { return probeStatus(s, "http://"+address+path) == want })
	}
	s.opts = append(s.opts, pawl.WithHealthAddress(address))
	stop := s.serve(double)
	await("/readyz", http.StatusOK)
	s.Kill(0)
	await("/readyz", http.StatusServiceUnavailable)
	await("/livez", http.StatusOK)
	s.Restart(0)
	await("/readyz", http.StatusOK)
	stop()
	await("/livez", 0)
}
