package upgrade

import (
	"context"
	"maps"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// No timeout, rate window or open breaker in these documents expires during the test.
const policyDocuments = `
- policy: tenants
  taskTypes: [send]
  key: ${workflow.input.tenant}
  concurrency: 1
  rate: {limit: 100, seconds: 3600}
  circuitBreaker: {failures: 1, of: 1, openSeconds: 3600, maxOpenSeconds: 3600}
  overrides: {throttled: {rate: {limit: 1, seconds: 3600}}}
- {name: send, retryCount: 0, responseTimeoutSeconds: 3600, timeoutSeconds: 0}
- name: notify
  version: 1
  tasks:
    - {name: send, taskReferenceName: send, inputParameters: {tenant: "${workflow.input.tenant}"}}
`

// blockedTenants maps each tenant that has a waiting task to the rule that blocks it.
var blockedTenants = map[string]string{"busy": "limit", "throttled": "rate", "failing": "breaker", "held": "hold"}

// tenantPolicy is a policy whose rules each block one task. The test acts as the worker.
type tenantPolicy struct {
	running *apiv1.LeasedTask // uses the only permit of the tenant "busy"
}

func newTenantPolicy(t *testing.T, ctx context.Context, c *pawl.Client) *tenantPolicy {
	must(t, c.Apply(ctx, []byte(policyDocuments)))
	notify(t, ctx, c, "busy")
	p := &tenantPolicy{running: pollOnly(t, ctx, c, "busy")}

	notify(t, ctx, c, "throttled")
	complete(t, ctx, c, pollOnly(t, ctx, c, "throttled"))

	notify(t, ctx, c, "failing")
	task := pollOnly(t, ctx, c, "failing")
	_, err := c.Tasks().Fail(ctx, &apiv1.FailTaskRequest{TaskId: task.TaskId, Lease: task.Lease, Reason: "unavailable"})
	must(t, err)

	_, err = c.Policies().Open(ctx, &apiv1.OpenPolicyRequest{Name: "tenants", Key: new("held")})
	must(t, err)

	for tenant := range blockedTenants {
		notify(t, ctx, c, tenant)
	}
	p.checkEnforced(t, ctx, c)
	return p
}

// checkEnforced checks that another tenant's task overtakes the waiting tasks, and that each still waits for its rule.
func (p *tenantPolicy) checkEnforced(t *testing.T, ctx context.Context, c *pawl.Client) {
	t.Helper()
	notify(t, ctx, c, "other")
	complete(t, ctx, c, pollOnly(t, ctx, c, "other"))
	res, err := c.Policies().ListKeys(ctx, &apiv1.ListPolicyKeysRequest{Name: "tenants"})
	must(t, err)
	got := map[string]string{}
	for _, k := range res.Keys {
		if k.Waiting > 0 {
			got[k.Key] = k.Blocked
		}
	}
	if !maps.Equal(got, blockedTenants) {
		t.Errorf("got the blocked tenants %v, want %v", got, blockedTenants)
	}
}

// checkRestored checks the policy on a restored cluster, which dispatches the running task again.
func (p *tenantPolicy) checkRestored(t *testing.T, ctx context.Context, c *pawl.Client) {
	t.Helper()
	restored := &tenantPolicy{running: pollOnly(t, ctx, c, "busy")}
	if got, want := restored.running.TaskId, p.running.TaskId; got != want {
		t.Errorf("the restored cluster dispatched task %s, want %s", got, want)
	}
	restored.checkEnforced(t, ctx, c)
	restored.checkRelease(t, ctx, c)
}

// checkRelease frees the permit, closes the breaker and ends the hold. Each action must dispatch one waiting task.
func (p *tenantPolicy) checkRelease(t *testing.T, ctx context.Context, c *pawl.Client) {
	t.Helper()
	complete(t, ctx, c, p.running)
	pollOnly(t, ctx, c, "busy")
	for _, tenant := range []string{"failing", "held"} {
		_, err := c.Policies().Close(ctx, &apiv1.ClosePolicyRequest{Name: "tenants", Key: &tenant})
		must(t, err)
		pollOnly(t, ctx, c, tenant)
	}
}

func tenantInput(tenant string) string { return `{"tenant":"` + tenant + `"}` }

func notify(t *testing.T, ctx context.Context, c *pawl.Client, tenant string) {
	t.Helper()
	_, err := c.Executions().Start(ctx, &apiv1.StartExecutionRequest{Name: "notify", Input: tenantInput(tenant)})
	must(t, err)
}

// pollOnly polls for several tasks, and fails unless it receives exactly one, which belongs to the tenant.
func pollOnly(t *testing.T, ctx context.Context, c *pawl.Client, tenant string) *apiv1.LeasedTask {
	t.Helper()
	res, err := c.Tasks().Poll(ctx, &apiv1.PollTasksRequest{Worker: "test", Types: []string{"send"}, Count: 10, TimeoutMillis: int32(longestWait.Milliseconds())})
	must(t, err)
	if len(res.Tasks) != 1 || res.Tasks[0].Input != tenantInput(tenant) {
		t.Fatalf("got the tasks %v, want one of the tenant %q", res.Tasks, tenant)
	}
	return res.Tasks[0]
}

func complete(t *testing.T, ctx context.Context, c *pawl.Client, task *apiv1.LeasedTask) {
	t.Helper()
	_, err := c.Tasks().Complete(ctx, &apiv1.CompleteTaskRequest{TaskId: task.TaskId, Lease: task.Lease})
	must(t, err)
}
