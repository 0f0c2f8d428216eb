package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// AccessKind names the workload that needs a secure cluster.
const AccessKind = "access"

// The operations of the workload. A probe calls one node directly, and its name says which credential it had.
const (
	doGrant        = "grant"
	doRevoke       = "revoke"
	doProbeValid   = "probe with a valid token"
	doProbeRevoked = "probe after the revocation"
	doProbeNone    = "probe without a token"
	doAudited      = "audited" // an audit record of a revocation; Of is its target
	doAuditBroken  = "audit chain is broken"
)

// accessControl checks each node's access rules, which are kept outside State, against the acknowledged changes.
var accessControl = kind{
	name: AccessKind, about: "create, use and revoke tokens and bindings at every node; needs --secure",
	documents: []string{`{"name":"chaos_access","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
		{"name":"note","taskReferenceName":"note","type":"NOOP"}]}`},
	clients: 2,
	turn:    func(ctx context.Context, c *client) error { return c.useAndRevoke(ctx) },
	finish:  func(ctx context.Context, c *client) error { return c.readAudit(ctx) },
	checks: []check{
		{promise: "A new token works at once on every node", judge: judgeValidProbes, lie: changeOp(doProbeValid, func(o *Op) { o.Code = "unauthenticated" })},
		{promise: "No node accepts a call without a token, or after a revocation", judge: judgeInvalidProbes, lie: changeOp(doProbeRevoked, func(o *Op) { o.Outcome = Done })},
		{promise: "The audit log is an unbroken chain that has every revocation", judge: judgeAudit, lie: changeOp(doRevoke, func(o *Op) { o.Of, o.Outcome = "an injected false result", Done })},
	},
}

// changeOp returns a function that changes the first operation with a name.
func changeOp(do string, change func(*Op)) func(*History) bool {
	return func(h *History) bool {
		i := slices.IndexFunc(h.Ops, func(o Op) bool { return o.Kind == AccessKind && o.Do == do })
		if i >= 0 {
			change(&h.Ops[i])
		}
		return i >= 0
	}
}

// useAndRevoke creates an account, uses it at every node, withdraws its access in one of three ways, and
// tries every node again.
func (c *client) useAndRevoke(ctx context.Context) error {
	name := fmt.Sprintf("chaos-%d", c.number())
	subject := "account:" + name
	var issued *apiv1.IssueTokenResponse
	err := c.op(Op{Do: doGrant, Of: subject}, func(*Op) (err error) {
		if _, err = c.Access().PutAccount(ctx, &apiv1.PutAccountRequest{Name: name, Roles: []string{"operator"}}); err == nil {
			issued, err = c.Access().IssueToken(ctx, &apiv1.IssueTokenRequest{Account: name})
		}
		return err
	})
	if err != nil {
		return Pause(ctx, workTime) // a token has no request id, so the SDK cannot repeat the call
	}
	c.probeNodes(ctx, doProbeValid, issued.Secret)
	way := c.random.IntN(3)
	err = c.op(Op{Do: doRevoke}, func(o *Op) (err error) {
		switch way {
		case 0:
			o.Of = issued.Token.Id
			_, err = c.Access().RevokeToken(ctx, &apiv1.RevokeTokenRequest{Id: issued.Token.Id})
		case 1:
			o.Of = subject + " as operator"
			_, err = c.Access().DeleteBinding(ctx, &apiv1.DeleteBindingRequest{Subject: subject, Role: "operator"})
		default:
			o.Of = subject + " (disabled)"
			_, err = c.Access().PutAccount(ctx, &apiv1.PutAccountRequest{Name: name, Disabled: true})
		}
		return err
	})
	if err != nil {
		return err
	}
	c.probeNodes(ctx, doProbeRevoked, issued.Secret)
	c.probeNodes(ctx, doProbeNone, "")
	if _, err := c.Access().DeleteAccount(ctx, &apiv1.DeleteAccountRequest{Name: name}); err != nil {
		return err
	}
	return Pause(ctx, workTime)
}

// probeNodes sends one write or linearizable read to each node. The checkers evaluate the results.
func (c *client) probeNodes(ctx context.Context, do, token string) {
	for _, address := range c.run.Addresses {
		node := apistub.NewExecutionServiceClient(bearer{c.run.Anonymous, token}, "http://"+address)
		_ = c.op(Op{Do: do, Node: address}, func(o *Op) (err error) {
			ctx, cancel := context.WithTimeout(ctx, readWithin)
			defer cancel()
			if c.random.IntN(2) == 0 {
				o.Value = "start"
				_, err = node.Start(ctx, &apiv1.StartExecutionRequest{Name: "chaos_access"})
			} else {
				o.Value = "list"
				_, err = node.List(ctx, &apiv1.ListExecutionsRequest{Definition: "chaos_access", Limit: 1})
			}
			o.Code = errorCode(err)
			return err
		})
	}
}

// bearer adds a token to the requests of a client that has none.
type bearer struct {
	client connect.HTTPClient
	token  string
}

func (b bearer) Do(req *http.Request) (*http.Response, error) {
	if b.token != "" {
		req.Header.Set("Authorization", "Bearer "+b.token)
	}
	return b.client.Do(req)
}

// readAudit records the targets of the chain "access", and each place where the chain is broken.
func (c *client) readAudit(ctx context.Context) error {
	var previous *apiv1.AuditRecord
	req := &apiv1.ListAuditRecordsRequest{Chain: "access", Ascending: true, Limit: 1000}
	for {
		page, err := c.Audit().List(ctx, req)
		if err != nil {
			return errors.Join(errors.New("read the audit log"), err)
		}
		for _, r := range page.Records {
			if previous != nil && (r.Number != previous.Number+1 || r.PreviousHash != previous.Hash) {
				c.run.note(Op{Kind: AccessKind, Do: doAuditBroken, Value: fmt.Sprint(r.Number)})
			}
			previous = r
			c.run.note(Op{Kind: AccessKind, Do: doAudited, Of: r.Action + " " + r.Target, Value: fmt.Sprint(r.Number)})
		}
		if req.Cursor = page.Cursor; req.Cursor == "" {
			return nil
		}
	}
}

func isDenial(code string) bool { return code == "unauthenticated" || code == "permission_denied" }

func judgeValidProbes(h *History) (f Finding) {
	for _, o := range h.Ops {
		switch {
		case o.Do != doProbeValid:
		case isDenial(o.Code):
			f.broken("%s refused a %s with a valid token as %s", o.Node, o.Value, o.Code)
		case o.Outcome == Done:
			f.Checked++
		}
	}
	return f
}

func judgeInvalidProbes(h *History) (f Finding) {
	for _, o := range h.Ops {
		switch {
		case o.Do != doProbeRevoked && o.Do != doProbeNone:
		case o.Outcome == Done:
			f.broken("%s accepted a %s (%s)", o.Node, o.Value, o.Do)
		case isDenial(o.Code):
			f.Checked++
		}
	}
	return f
}

func judgeAudit(h *History) (f Finding) {
	audited, complete := map[string]bool{}, false
	for _, o := range h.Ops {
		switch o.Do {
		case doAuditBroken:
			f.broken("record %s does not follow its predecessor", o.Value)
		case doAudited:
			audited[o.Of], complete = true, complete || o.Value == "1"
		}
	}
	if !complete && len(audited) > 0 {
		f.Note = "the run made more changes than the audit log keeps"
		return f
	}
	for _, o := range h.Ops {
		if o.Do != doRevoke || o.Outcome != Done {
			continue
		}
		f.Checked++
		if !audited["token.revoke "+o.Of] && !audited["binding.delete "+o.Of] && !audited["account.put "+o.Of] {
			f.broken("the revocation of %s has no audit record", o.Of)
		}
	}
	return f
}
