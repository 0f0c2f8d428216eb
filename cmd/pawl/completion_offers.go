package main

import (
	"context"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func fixedOffers(values ...string) offers { return func(*completing) []string { return values } }

func contextOffers(*completing) []string {
	f, err := readContexts()
	if err != nil {
		return nil
	}
	return f.names()
}

// fromCluster returns completions that come from a cluster. An error, here or in ask, yields no
// completions, because an error message would corrupt the line that is being typed.
func fromCluster(ask func(context.Context, *pawl.Client, *completing) []string) offers {
	return func(q *completing) []string {
		d, err := destinationOf(q.cmd)
		if err != nil {
			return nil
		}
		credentials, err := credentialsOf(q.cmd, d)
		if err != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(q.cmd.Context(), q.limit)
		defer cancel()
		c, err := dialOnce(ctx, d.Address, credentials)
		if err != nil {
			return nil
		}
		defer c.Close()
		return ask(ctx, c, q)
	}
}

// dialOnce fails as soon as every address has refused the connection. A normal client would wait for a node.
func dialOnce(ctx context.Context, addresses string, c credentials) (*pawl.Client, error) {
	opts, err := c.options(addresses)
	if err != nil {
		return nil, err
	}
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var mu sync.Mutex
	refused := map[string]bool{}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			mu.Lock()
			defer mu.Unlock()
			if refused[address] = true; len(refused) > strings.Count(addresses, ",") {
				giveUp()
			}
		}
		return conn, err
	}
	return pawl.Dial(ctx, append(opts, pawl.WithDialer(dial), quiet)...)
}

func registryOffers(noun string) offers {
	return fromCluster(func(ctx context.Context, c *pawl.Client, _ *completing) []string {
		names, _ := registeredNames(ctx, c, noun)
		return names
	})
}

// typeOffers includes the task types of queues, because a task type need not be registered.
func typeOffers(ctx context.Context, c *pawl.Client, _ *completing) []string {
	names, _ := registeredNames(ctx, c, "task type")
	res, _ := c.Queues().List(ctx, &apiv1.ListQueuesRequest{})
	names = append(names, distinct(res.GetQueues(), (*apiv1.Queue).GetType)...)
	slices.Sort(names)
	return slices.Compact(names)
}

// policyKeyOffers returns the blocked and the busiest keys of the policy on the command line.
func policyKeyOffers(ctx context.Context, c *pawl.Client, q *completing) []string {
	res, _ := c.Policies().ListKeys(ctx, &apiv1.ListPolicyKeysRequest{Name: strings.Join(q.args, ""), Limit: maxOffers})
	return distinct(res.GetKeys(), func(k *apiv1.PolicyKey) string { return inLine(k.Key) })
}

func nodeOffers(ctx context.Context, c *pawl.Client, _ *completing) []string {
	res, _ := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	return distinct(res.GetMembers(), func(m *apiv1.Member) string { return m.NodeId + "\t" + role(m) + " at " + inLine(m.PeerAddress) })
}

// query returns a query for the ids that start with the typed prefix and to which the command applies.
func (q *completing) query(idField string, terms ...string) string {
	if q.prefix != "" {
		terms = append(terms, idField+" STARTS_WITH "+queryLiteral(q.prefix))
	}
	return strings.Join(terms, " AND ")
}

func executionOffers(ctx context.Context, c *pawl.Client, q *completing) (out []string) {
	var terms []string
	switch q.cmd.Name() {
	case "resume":
		terms = []string{"status = PAUSED"}
	case "retry":
		terms = []string{"status IN (FAILED, TIMED_OUT, TERMINATED)"}
	case "pause", "cancel", "terminate", "signal", "message", "skip", "jump", "upgrade", "set-variables", "update":
		terms = []string{"status IN (RUNNING, PAUSED)"}
	}
	res, _ := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: q.query("workflowId", terms...), Limit: maxOffers})
	for _, e := range res.GetExecutions() {
		out = append(out, e.Id+"\t"+oneLine(e.Definition+" "+e.Status.String()+" "+e.Key))
	}
	return out
}

// keyOffers returns the idempotency keys of the newest executions.
func keyOffers(ctx context.Context, c *pawl.Client, q *completing) (out []string) {
	req := &apiv1.ListExecutionsRequest{Definition: flagText(q.cmd, "definition"), Query: q.query("idempotencyKey", "idempotencyKey IS NOT null"), Limit: maxOffers}
	res, _ := c.Executions().List(ctx, req)
	return distinct(res.GetExecutions(), func(e *apiv1.Execution) string { return e.Key + "\t" + oneLine(e.Definition+" "+e.Status.String()) })
}

func taskOffers(ctx context.Context, c *pawl.Client, q *completing) (out []string) {
	var terms []string
	switch name := q.cmd.Name(); {
	case nounOf(q.cmd) == "execution" && len(q.args) > 0:
		terms = []string{"workflowId = " + queryLiteral(q.args[0])}
	case nounOf(q.cmd) == "human":
		terms = []string{"taskType = HUMAN", "status = IN_PROGRESS"}
	case name == "complete", name == "fail", name == "update":
		terms = []string{"status IN (SCHEDULED, IN_PROGRESS)"}
	}
	res, _ := c.Tasks().List(ctx, &apiv1.ListTasksRequest{Query: q.query("taskId", terms...), Limit: maxOffers})
	for _, f := range res.GetTasks() {
		out = append(out, f.Task.Id+"\t"+oneLine(f.Definition+" "+f.Task.Ref+" "+f.Task.Status.String()))
	}
	return out
}

// referenceName matches the steps of a definition at any nesting depth.
var referenceName = regexp.MustCompile(`"taskReferenceName"\s*:\s*"([^"\\]+)"`)

// refOffers returns the steps of the definition or execution that the command line names.
func refOffers(ctx context.Context, c *pawl.Client, q *completing) []string {
	req := &apiv1.GetDefinitionRequest{Name: flagText(q.cmd, "execution")}
	if len(q.args) > 0 {
		req.Name = q.args[0]
	}
	if placeholder(q.cmd, 0) != "NAME" {
		res, _ := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: req.Name})
		if res.GetExecution().GetFunction() {
			return callOffers(ctx, c, q, req.Name)
		}
		req.Name, req.Version = res.GetExecution().GetDefinition(), res.GetExecution().GetVersion()
	}
	res, _ := c.Definitions().Get(ctx, req)
	return distinct(referenceName.FindAllStringSubmatch(res.GetDefinition().GetSource(), -1), func(m []string) string { return m[1] })
}
