package operate

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// probeTimeout bounds one health probe. A node answers within two seconds.
	probeTimeout = 3 * time.Second
	// pollInterval is the pause between the requests of a command that waits for a cluster.
	pollInterval = 200 * time.Millisecond
	// maxProbeBody is more than the reasons of all readiness checks need.
	maxProbeBody = 4 << 10
)

// probeResult is the health of one node.
type probeResult struct {
	Address string `json:"address"`
	OK      bool   `json:"ok"`
	Reason  string `json:"reason,omitempty"`
}

// NewReady returns the command "pawl ready".
func NewReady(g *cli.Globals) *cobra.Command {
	var live bool
	var wait time.Duration
	c := &cobra.Command{
		Use: "ready", Short: "Check whether nodes are ready to serve",
		Long: `Request /readyz from each node of --address. Exit with 0 if all of them are
ready, and otherwise with 1. Use the command as a container health check, or to
wait for a node in a script. When all members are ready, it is safe to stop one
of them: a node is not ready until it has copied the archived history.

The command sends no credential and does not verify certificates, so it needs
neither a token nor a CA file. A node with access control reports only the names
of its failed checks; its log has the details.`,
		Example: "  pawl ready --address 10.0.0.1:8080\n  pawl ready --wait 2m", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if wait < 0 {
				return cli.Usagef("wait: must not be negative")
			}
			d, err := cli.DestinationOf(cmd)
			if err != nil {
				return err
			}
			path, state := "/readyz", "ready"
			if live {
				path, state = "/livez", "live"
			}
			results := awaitProbes(cmd.Context(), strings.Split(d.Address, ","), path, min(g.Timeout, probeTimeout), wait)
			return printProbes(g, cmd, results, state)
		},
	}
	c.Flags().BoolVar(&live, "live", false, "check only that the process responds (/livez)")
	c.Flags().DurationVar(&wait, "wait", 0, "keep checking for up to this long")
	return c
}

// awaitProbes probes all nodes until they pass in the same round, or until wait has elapsed.
func awaitProbes(ctx context.Context, addrs []string, path string, timeout, wait time.Duration) []probeResult {
	// The probe sends no secret, and its result is public, so the node's identity does not matter.
	client := &http.Client{
		Timeout:       timeout,
		Transport:     &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	results := make([]probeResult, len(addrs))
	for end := time.Now().Add(wait); ; {
		var probes sync.WaitGroup
		for i, addr := range addrs {
			probes.Go(func() { results[i] = probeNode(ctx, client, strings.TrimSpace(addr), path) })
		}
		probes.Wait()
		if failedProbes(results) == 0 || !time.Now().Before(end) {
			return results
		}
		if !syncx.Sleep(ctx, pollInterval) {
			return results
		}
	}
}

func probeNode(ctx context.Context, client *http.Client, addr, path string) probeResult {
	base := strings.TrimSuffix(addr, "/")
	if !strings.Contains(base, "://") {
		base = "http://" + base // a node with TLS also answers probes in plain text
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+path, nil)
	if err != nil {
		return probeResult{Address: addr, Reason: "the address is not HOST:PORT or a URL"}
	}
	res, err := client.Do(req)
	if failure, ok := errors.AsType[*url.Error](err); ok {
		return probeResult{Address: addr, Reason: "no response: " + failure.Err.Error()}
	}
	defer res.Body.Close()
	if res.StatusCode == http.StatusOK {
		return probeResult{Address: addr, OK: true}
	}
	body, _ := io.ReadAll(io.LimitReader(res.Body, maxProbeBody)) // the status alone is a sufficient reason
	var reasons []string
	for line := range strings.Lines(string(body)) {
		if reason, failed := strings.CutPrefix(line, "[-] "); failed {
			reasons = append(reasons, strings.TrimSpace(reason))
		}
	}
	switch names := res.Header.Get(server.FailedChecksHeader); {
	case len(reasons) > 0:
	case names != "":
		reasons = []string{"failed checks: " + names + "; the node's log has the details"}
	default:
		reasons = []string{"HTTP status " + res.Status}
	}
	return probeResult{Address: addr, Reason: strings.Join(reasons, "; ")}
}

func failedProbes(results []probeResult) (n int) {
	for _, r := range results {
		if !r.OK {
			n++
		}
	}
	return n
}

// printProbes prints the results, and returns an error if a node is not in the given state.
func printProbes(g *cli.Globals, cmd *cobra.Command, results []probeResult, state string) error {
	var lines []string
	for _, r := range results {
		if r.OK {
			lines = append(lines, r.Address+" is "+state)
		} else {
			lines = append(lines, r.Address+" is not "+state+": "+r.Reason)
		}
	}
	failed := failedProbes(results)
	if err := cli.PrintResult(g, cmd, map[string]any{"ok": failed == 0, "nodes": results}, strings.Join(lines, "\n")); err != nil || failed == 0 {
		return err
	}
	return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("not %s: %d of %s", state, failed, cli.Count(len(results), "node"))}
}
