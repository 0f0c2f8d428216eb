package transport_test

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

const holdFlow = `{"name":"hold","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`

// exchange sends one request with a JSON body, without a retry. call has the form "METHOD URL".
func exchange(t *testing.T, client *http.Client, call, body string) (status int, answer string) {
	method, url, _ := strings.Cut(call, " ")
	r, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	raw, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(raw)
}

func issueToken(t *testing.T, c *sdktest.Cluster, account, role string) string {
	t.Helper()
	if _, err := c.Client.Access().PutAccount(t.Context(), &apiv1.PutAccountRequest{Name: account, Roles: []string{role}}); err != nil {
		t.Fatal(err)
	}
	issued, err := c.Client.Access().IssueToken(t.Context(), &apiv1.IssueTokenRequest{Account: account})
	if err != nil {
		t.Fatal(err)
	}
	return issued.Secret
}

func TestHTTPTaskHasNoAuthorityOverItsOwnNode(t *testing.T) {
	t.Parallel()
	c := sdktest.StartSecure(t, 1)
	// The node serves plain text on loopback, so the call reaches the gate.
	flow := `{"workflowDef":{"name":"self","tasks":[{"name":"h","taskReferenceName":"h","type":"HTTP","taskDefinition":{"name":"h","retryCount":0},
		"inputParameters":{"uri":"http://` + c.Address(0) + `/api/metadata/workflow","method":"GET"}}]}}`
	status, answer := exchange(t, c.HTTPClient(c.RootToken()), "POST "+c.URL(0)+"/api/workflow/execute/self/1?waitForSeconds=30", flow)
	if status != http.StatusOK || !strings.Contains(answer, `"statusCode":401`) || !strings.Contains(answer, `"status":"FAILED"`) {
		t.Errorf("got %d %s, want a task that failed with status 401", status, answer)
	}
}

func TestRestartedNodeWithoutALeaderAnswersNobodyAnonymous(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := sdktest.StartSecure(t, 3, holdFlow)
	monitor := c.HTTPClient(issueToken(t, c, "monitor", "monitor"))
	status := "POST " + c.URL(0) + "/pawl.api.v1.ClusterService/Status"
	testwait.Until(t, "the node has caught up", func() bool { got, _ := exchange(t, monitor, status, "{}"); return got == http.StatusOK })
	c.Kill(1)
	c.Kill(2)
	if got, answer := exchange(t, monitor, status, "{}"); got != http.StatusOK || !strings.Contains(answer, "digest") {
		t.Errorf("the status without a quorum: got %d %s, want all of it", got, answer)
	}
	c.Kill(0)
	c.Restart(0) // It has no snapshot, and cannot learn which entries are committed.
	var calling sync.WaitGroup
	for call, body := range map[string]string{
		status: "{}", "GET " + c.URL(0) + "/metrics": "",
		"POST " + c.URL(0) + "/pawl.api.v1.DefinitionService/List": `{"read":{"consistency":"STALE"}}`,
	} {
		anonymous := c.HTTPClient("")
		calling.Go(func() {
			if got, answer := exchange(t, anonymous, call, body); got != http.StatusServiceUnavailable {
				t.Errorf("%s: got %d %.200s, want 503", call, got, answer)
			}
		})
	}
	calling.Wait()
	if got, answer := exchange(t, c.HTTPClient(c.RootToken()), status, "{}"); got != http.StatusOK {
		t.Errorf("the key holder got %d %s, want the status", got, answer)
	}
}

func TestAccessChangesUnderLoadFailNoCall(t *testing.T) {
	t.Parallel()
	c := sdktest.StartSecure(t, 3, holdFlow)
	starter := c.HTTPClient(issueToken(t, c, "shop", "starter"))
	changing, stop := context.WithCancel(t.Context())
	var starting sync.WaitGroup
	for node := range 3 {
		starting.Go(func() {
			for changing.Err() == nil {
				if got, answer := exchange(t, starter, "POST "+c.URL(node)+"/api/workflow/hold", "{}"); got != http.StatusOK {
					t.Errorf("node %d: got %d %s, want a start", node, got, answer)
					return
				}
			}
		})
	}
	for i := range 25 {
		if _, err := c.Client.Access().PutAccount(t.Context(), &apiv1.PutAccountRequest{Name: "other" + strconv.Itoa(i), Roles: []string{"viewer"}}); err != nil {
			t.Error(err)
		}
	}
	stop()
	starting.Wait()
	if _, err := c.Client.Access().RevokeToken(t.Context(), &apiv1.RevokeTokenRequest{Subject: "account:shop"}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client.Access().SetMode(t.Context(), &apiv1.SetModeRequest{Mode: apiv1.AccessMode_ACCESS_MODE_OPEN}); err != nil {
		t.Fatal(err)
	}
	for node := range 3 {
		if got, answer := exchange(t, starter, "POST "+c.URL(node)+"/api/workflow/hold", "{}"); got != http.StatusUnauthorized {
			t.Errorf("node %d after the revocation: got %d %s, want 401", node, got, answer)
		}
		exchange(t, c.HTTPClient(""), "GET "+c.URL(node)+"/api/metadata/workflow", "")
	}
	report, err := c.Client.Access().Report(t.Context(), &apiv1.AccessReportRequest{})
	if err != nil || len(report.Findings) != 3 || len(report.UnreachedNodes) != 0 {
		t.Errorf("got the report %v and %v, want the anonymous call of each node", report, err)
	}
}
