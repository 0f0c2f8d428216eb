package main

import (
	"context"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/ports"
)

// asked gives the answer to a GET, once there is one.
func asked(t *testing.T, ctx context.Context, url string) (int, string) {
	t.Helper()
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := http.DefaultClient.Do(req); err == nil {
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err != nil {
				t.Fatal(err)
			}
			return resp.StatusCode, string(body)
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%s does not answer", url)
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestServerThatWaitsForOthersAnswersProbesAndEndsWhenAsked(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), runLimit)
	defer cancel()
	addrs, err := ports.Free(3)
	if err != nil {
		t.Fatal(err)
	}
	r := &running{cmd: exec.Command(program(t), "server", "--expect", "3", "--listen", addrs[0], "--peer-listen", addrs[1], "--join", addrs[2], "--gossip=false")}
	r.cmd.Stderr = &r.errs
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.end(t) })
	if code, body := asked(t, ctx, "http://"+addrs[0]+"/livez"); code != http.StatusOK {
		t.Errorf("livez: got %d %q", code, body)
	}
	for !t.Failed() {
		code, body := asked(t, ctx, "http://"+addrs[0]+"/readyz")
		if code != http.StatusServiceUnavailable {
			t.Errorf("readyz: got %d %q", code, body)
		}
		if strings.Contains(body, "1 of 3 nodes found, no response from "+addrs[2]) {
			break
		}
	}
	r.end(t)
	if errs := r.errs.String(); !strings.Contains(errs, "no --data") || !strings.Contains(errs, "loses it") {
		t.Errorf("no warning that nothing is kept in %s", errs)
	}
}
