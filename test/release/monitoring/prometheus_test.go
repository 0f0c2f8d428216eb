package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

const (
	// scrapeInterval is also the scrape timeout. A secure node without a leader needs 2 seconds to answer.
	scrapeInterval = 3 * time.Second
	// shortWindow is the shortest range that reliably contains two scrapes.
	shortWindow = "10s"
)

// prometheus is a Prometheus server on loopback that evaluates the shipped rules.
type prometheus struct {
	t       *testing.T
	address string
}

// startPrometheus scrapes the client ports of a secure fleet, with TLS and a token.
func startPrometheus(t *testing.T, f *fleet.Fleet, token string) *prometheus {
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	type object = map[string]any
	config := writeYAML(t, object{
		"global":     object{"scrape_interval": scrapeInterval.String(), "evaluation_interval": "1s"},
		"rule_files": []string{shipped(t, "alerts.yaml")},
		"scrape_configs": []object{{
			"job_name": "pawl", "scheme": "https", "tls_config": object{"ca_file": f.CAFile()}, "authorization": object{"credentials": token},
			"static_configs": []object{{"targets": f.Addresses()}},
		}},
	})
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	server := exec.CommandContext(t.Context(), "prometheus", "--config.file", config, "--web.listen-address", addrs[0], "--storage.tsdb.path", filepath.Join(dir, "data"))
	server.Stderr = log
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Wait() // the end of the test has killed it
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("Prometheus:\n%s", text)
		}
	})
	return &prometheus{t, addrs[0]}
}

// series is a result of a range query. Each value is a time and a number as text.
type series struct {
	Metric map[string]string
	Values [][2]any
}

func (p *prometheus) call(ctx context.Context, path string, parameters url.Values, data any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.address+"/api/v1/"+path+"?"+parameters.Encode(), nil)
	if err != nil {
		return err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(res.Body).Decode(&answer); err != nil || answer.Error != "" {
		return fmt.Errorf("%s: %s %v", res.Status, answer.Error, err)
	}
	return nil
}

// since evaluates a query for each second from a time until now.
func (p *prometheus) since(from time.Time, query string) ([]series, error) {
	var data struct{ Result []series }
	err := p.call(p.t.Context(), "query_range", url.Values{
		"query": {query}, "start": {from.Format(time.RFC3339Nano)}, "end": {time.Now().Format(time.RFC3339Nano)}, "step": {"1"},
	}, &data)
	return data.Result, err
}

// await waits until a query has a result other than NaN, or until it has none.
func (p *prometheus) await(query string, wantData bool) {
	p.t.Helper()
	testwait.NoError(p.t, query, func() error {
		if result, err := p.since(time.Now(), query); err != nil || hasNumber(result) != wantData {
			return fmt.Errorf("got %v (%v), want data: %v", result, err, wantData)
		}
		return nil
	})
}

func hasNumber(result []series) bool {
	for _, s := range result {
		for _, v := range s.Values {
			if v[1] != "NaN" {
				return true
			}
		}
	}
	return false
}
