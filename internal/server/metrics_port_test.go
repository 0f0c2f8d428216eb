package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// awaitAnswer repeats a GET request until the response has a status and contains a text, and returns the body.
func awaitAnswer(t *testing.T, ctx context.Context, url string, header http.Header, status int, text string) string {
	t.Helper()
	var body []byte
	testwait.NoError(t, url, func() error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		maps.Copy(req.Header, header)
		req.Host = header.Get("Host")
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if body, _ = io.ReadAll(res.Body); res.StatusCode != status || !strings.Contains(string(body), text) {
			return fmt.Errorf("got %s\n%s\nwant %d with %q", res.Status, body, status, text)
		}
		return nil
	})
	return string(body)
}

func TestMetricsAreServedWhileANodeWaitsForItsCluster(t *testing.T) {
	for name, key := range map[string]string{"open": "", "secure": keyring.Generate().Encode()} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testLimit)
			defer cancel()
			addrs, err := ports.Free(3)
			if err != nil {
				t.Fatal(err)
			}
			cfg := Defaults()
			cfg.Listen, cfg.PeerListen, cfg.MetricsListen, cfg.Expect, cfg.Gossip, cfg.ClusterKey = addrs[0], addrs[1], addrs[2], 3, false, key
			cfg.Join = cfg.PeerListen
			opened := make(chan error, 1)
			go func() {
				_, err := Open(ctx, cfg, Options{Log: slog.New(slog.DiscardHandler), FS: disk.Mem(), Quick: true, Version: "v1"})
				opened <- err
			}()
			for url, detailed := range map[string]bool{
				cfg.MetricsListen + "/metrics": true, cfg.Listen + "/metrics": key == "", cfg.Listen + "/actuator/prometheus": key == "",
			} {
				body := awaitAnswer(t, ctx, "http://"+url, http.Header{"Authorization": {"Bearer pawl_unchecked"}}, http.StatusOK, "\npawl_node_ready 0\n")
				if !strings.Contains(body, `pawl_build_info{version="v1"} 1`) || strings.Contains(body, "\ngo_goroutines ") != detailed ||
					!detailed && strings.Count(body, "# TYPE") != 2 {
					t.Errorf("%s: got\n%s\nwant the version, and details: %v", url, body, detailed)
				}
			}
			anonymous := http.StatusOK
			if key != "" {
				anonymous = http.StatusServiceUnavailable
			}
			awaitAnswer(t, ctx, "http://"+cfg.Listen+"/metrics", nil, anonymous, "")
			awaitAnswer(t, ctx, "http://"+cfg.MetricsListen+"/metrics", nil, http.StatusOK, "\ngo_goroutines ")
			awaitAnswer(t, ctx, "http://"+cfg.MetricsListen+"/metrics", http.Header{"Host": {"other.example"}}, http.StatusForbidden, "")
			awaitAnswer(t, ctx, "http://"+cfg.MetricsListen+"/readyz", nil, http.StatusNotFound, "")
			cancel()
			if err := <-opened; err == nil {
				t.Fatal("the node opened without its cluster")
			}
			if conn, err := net.Dial("tcp", cfg.MetricsListen); err == nil {
				conn.Close()
				t.Error("the metrics port is still open")
			}
		})
	}
}

func TestMetricsNeedACredentialOnceASecureNodeIsReady(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	r := startNode(t, ctx, disk.Mem(), func(c *Config) { c.MetricsListen, c.ClusterKey = addrs[0], keyring.Generate().Encode() })
	awaitAnswer(t, ctx, "http://"+addrs[0]+"/metrics", nil, http.StatusOK, "\npawl_node_ready 1\n")
	awaitAnswer(t, ctx, "http://"+r.node.Addr()+"/metrics", nil, http.StatusUnauthorized, "credential")
}

func TestSeriesStayBoundedWhileDefinitionsComeAndGo(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	r := startNode(t, ctx, disk.Mem())
	c, err := pawl.Dial(ctx, pawl.WithAddresses(r.node.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// forAll calls do concurrently, with more names than the limit.
	const names = meter.MaxDefinitions + 20
	forAll := func(prefix string, do func(name, source string) error) {
		var calls sync.WaitGroup
		for i := range names {
			name := fmt.Sprint(prefix, i)
			calls.Go(func() {
				if err := do(name, `{"name":"`+name+`","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
	}
	url, finished := "http://"+r.node.Addr(), 0
	wantNames := func(want, others int) {
		t.Helper()
		awaitAnswer(t, ctx, url+"/metrics", nil, http.StatusOK, fmt.Sprintf("pawl_executions_ended_total{status=\"COMPLETED\"} %d\n", finished))
		body := awaitAnswer(t, ctx, url+"/metrics", nil, http.StatusOK, fmt.Sprintf("_total{definition=\"(others)\",status=\"COMPLETED\"} %d\n", others))
		if got := strings.Count(body, "\n"+meter.DefinitionEnded.Name+"{")/4 - 1; got != want {
			t.Fatalf("got series for %d names, want %d", got, want)
		}
	}
	for round := 1; round <= 2; round++ {
		prefix := fmt.Sprint("round", round, "_")
		forAll(prefix, func(name, source string) error {
			if err := c.Apply(ctx, []byte(source)); err != nil {
				return err
			}
			_, err := c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: name})
			return err
		})
		finished += names
		wantNames(meter.MaxDefinitions, 20*round)
		forAll(prefix, func(name, _ string) error {
			_, err := c.Definitions().Delete(ctx, &apiv1.DeleteDefinitionRequest{Name: name, Version: 1})
			return err
		})
		ask(t, ctx, "GET", url+"/api/metadata/workflow", "") // a linearizable read, so that the scrape sees the deletions
		wantNames(0, 20*round)
	}
	forAll("inline", func(_, source string) error {
		_, err := c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Definition: source})
		return err
	})
	finished += names
	wantNames(meter.MaxUnregistered, 40+names-meter.MaxUnregistered)
}
