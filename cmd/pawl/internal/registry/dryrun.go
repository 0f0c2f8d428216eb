package registry

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// effectOnRegistry describes the effect of a request for a resource that is registered by name.
func effectOnRegistry(ctx context.Context, c *pawl.Client, req proto.Message) (string, error) {
	switch r := req.(type) {
	case *apiv1.PutScheduleRequest:
		return wouldPut(ctx, c, newDoc(def.ShapeSchedule, []byte(r.Source)))
	case *apiv1.PutHandlerRequest:
		return wouldPut(ctx, c, newDoc(def.ShapeEventHandler, []byte(r.Source)))
	case *apiv1.PutIntegrationRequest:
		return wouldPut(ctx, c, newDoc(def.ShapeIntegration, []byte(r.Source)))
	case *apiv1.PutSchemaRequest:
		return wouldPutSchema(ctx, c, r)
	case *apiv1.PutListenerRequest:
		x, problems := def.ParseListener([]byte(r.Source))
		if x == nil {
			return "", invalidDocument(problems)
		}
		return cli.WouldSet(ctx, c, "listener", x.Name)
	case *apiv1.PutWebhookRequest:
		x, problems := def.ParseWebhook([]byte(r.Source))
		if x == nil {
			return "", invalidDocument(problems)
		}
		return cli.WouldSet(ctx, c, "handler webhook", x.Name)
	case *apiv1.PutSecretRequest:
		return wouldSetValue(ctx, c, "secret", r.Name, r.Value)
	case *apiv1.PutVariableRequest:
		return wouldSetValue(ctx, c, "env", r.Name, r.Value)
	case *apiv1.PauseScheduleRequest:
		return cli.WouldTouch(ctx, c, "pause", "schedule", r.Name)
	case *apiv1.ResumeScheduleRequest:
		return cli.WouldTouch(ctx, c, "resume", "schedule", r.Name)
	case *apiv1.RunScheduleRequest:
		return cli.WouldTouch(ctx, c, "start an execution from", "schedule", r.Name)
	case *apiv1.OpenPolicyRequest:
		return wouldOpen(ctx, c, r)
	case *apiv1.ClosePolicyRequest:
		return wouldClose(ctx, c, r)
	case *apiv1.PublishRequest:
		return wouldPublish(ctx, c, r)
	case *apiv1.DropNoticesRequest:
		return wouldDrop(ctx, c, r.Sink)
	}
	return effectOfDeletion(ctx, c, req)
}

func effectOfDeletion(ctx context.Context, c *pawl.Client, req proto.Message) (string, error) {
	switch r := req.(type) {
	case *apiv1.DeleteDefinitionRequest:
		return wouldDeleteVersion(ctx, c, Document{Shape: def.ShapeWorkflow, Name: r.Name, version: r.Version})
	case *apiv1.DeleteSchemaRequest:
		if r.Version == 0 {
			return cli.WouldTouch(ctx, c, "delete all versions of", "schema", r.Name)
		}
		return wouldDeleteVersion(ctx, c, Document{Shape: def.ShapeSchema, Name: r.Name, version: r.Version})
	case *apiv1.DeleteScheduleRequest:
		return cli.WouldTouch(ctx, c, "delete", "schedule", r.Name)
	case *apiv1.DeleteHandlerRequest:
		return cli.WouldTouch(ctx, c, "delete", "handler", r.Name)
	case *apiv1.DeleteWebhookRequest:
		return cli.WouldTouch(ctx, c, "delete", "handler webhook", r.Name)
	case *apiv1.DeleteIntegrationRequest:
		return cli.WouldTouch(ctx, c, "delete", "integration", r.Name)
	case *apiv1.DeleteSecretRequest:
		return cli.WouldTouch(ctx, c, "delete", "secret", r.Name)
	case *apiv1.DeleteVariableRequest:
		return cli.WouldTouch(ctx, c, "delete", "env", r.Name)
	case *apiv1.DeleteListenerRequest:
		res, err := c.Listeners().Get(ctx, &apiv1.GetListenerRequest{Name: r.Name})
		return "delete listener " + r.Name + " and " + cli.Count(int(res.GetListener().GetWaiting()), "undelivered notification"), err
	}
	return "", cli.NoDryRun(req)
}

// wouldSetValue validates a secret like a variable, because both have the same limits before encryption.
func wouldSetValue(ctx context.Context, c *pawl.Client, noun, name, value string) (string, error) {
	if err := cli.WellFormed(&fsm.PutVariable{Name: name, Value: value}); err != nil {
		return "", err
	}
	return cli.WouldSet(ctx, c, noun, name)
}

func wouldDeleteVersion(ctx context.Context, c *pawl.Client, d Document) (string, error) {
	_, err := kindOf(d.Shape).get(ctx, c, d)
	return "delete " + d.title(), err
}

func wouldPutSchema(ctx context.Context, c *pawl.Client, r *apiv1.PutSchemaRequest) (string, error) {
	d := newDoc(def.ShapeSchema, []byte(r.Source))
	if r.NewVersion && d.Name != "" {
		res, err := c.Schemas().Get(ctx, &apiv1.GetSchemaRequest{Name: d.Name})
		if err != nil && !errors.Is(err, pawl.ErrNotFound) {
			return "", err
		}
		d.version = res.GetSchema().GetVersion() + 1
	}
	return wouldPut(ctx, c, d)
}

func wouldPut(ctx context.Context, c *pawl.Client, d Document) (string, error) {
	verdict, err := checkDocs(ctx, []Document{d}, onServer)
	if err != nil {
		return "", err
	}
	if found := verdict.findings(); len(found) > 0 {
		return "", cli.NothingRegistered(found)
	}
	return wouldRegister(ctx, c, d)
}

// wouldRegister compares a valid document with the registered document that it would replace.
func wouldRegister(ctx context.Context, c *pawl.Client, d Document) (string, error) {
	source, err := kindOf(d.Shape).get(ctx, c, d)
	switch {
	case errors.Is(err, pawl.ErrNotFound):
		return "register " + d.title(), nil
	case err != nil, d.Shape == def.ShapeIntegration: // passwords are hidden, so it cannot be compared
		return "replace " + d.title(), err
	}
	if differ := d.changes([]byte(source)); len(differ) > 0 {
		return "replace " + d.title() + ", which differs in " + strings.Join(differ, ", "), nil
	}
	return "leave " + d.title() + " unchanged", nil
}

// rehearseApply is the dry run of documents that have passed all checks.
func rehearseApply(g *cli.Globals, cmd *cobra.Command, c *pawl.Client, docs []Document, f applyFlags) error {
	previews := make([]preview, len(docs))
	for i, d := range docs {
		err := g.WithTimeout(cmd.Context(), func(ctx context.Context) error {
			effect, err := wouldRegister(ctx, c, d)
			if err != nil {
				return err
			}
			res, err := previewOnCluster(ctx, c, d, f)
			if err != nil {
				return fmt.Errorf("%s: %w", d.title(), err)
			}
			printWarnings(cmd, d, slices.DeleteFunc(res.Warnings, func(w *apiv1.Problem) bool { return isResolvedBy(docs, d, w) }))
			previews[i] = previewOfApply(d, effect, res)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return printPreviews(g, cmd, previews...)
}

// previewOnCluster asks the cluster for the effect of a document. The response has no preview if the document has no
// revisions, if a node runs an earlier release, or if the caller may only read.
func previewOnCluster(ctx context.Context, c *pawl.Client, d Document, f applyFlags) (*applied, error) {
	if !hasRevisions(d.Shape) {
		skipped, err := f.skips(ctx, c, d)
		return &applied{Skipped: skipped}, err
	}
	if supported, err := clusterHasRevisions(ctx, c); !supported {
		return &applied{}, err
	}
	req := f.request(d)
	req.DryRun = true
	res, err := c.Definitions().Apply(ctx, req)
	if errors.Is(err, pawl.ErrPermissionDenied) {
		return &applied{}, nil
	}
	return res, err
}

// isResolvedBy reports whether a warning is about an unknown target of a policy that one of the documents mentions.
// A dry run does not register those documents, so the cluster cannot know them.
func isResolvedBy(docs []Document, policy Document, w *apiv1.Problem) bool {
	p, _ := def.ParsePolicy(policy.Source)
	if p == nil || !strings.HasPrefix(w.Path, "taskTypes") && !strings.HasPrefix(w.Path, "workflows") {
		return false
	}
	return slices.ContainsFunc(p.Targets(), func(target string) bool {
		name := strconv.Quote(target)
		return strings.Contains(w.Message, name) && slices.ContainsFunc(docs, func(d Document) bool {
			return d.Shape != def.ShapePolicy && bytes.Contains(d.Source, []byte(name))
		})
	})
}

func rehearseTaskTypeDeletion(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.DeleteTaskTypeRequest) error {
	current, err := c.Definitions().GetTaskType(ctx, &apiv1.GetTaskTypeRequest{Name: req.Name})
	var res *apiv1.DeleteTaskTypeResponse
	if current.GetTaskType().GetRevision() > 0 { // otherwise a node of an earlier release could ignore DryRun
		req.DryRun = true
		res, err = c.Definitions().DeleteTaskType(ctx, req)
	}
	if err != nil && (current == nil || !errors.Is(err, pawl.ErrPermissionDenied)) {
		return err
	}
	return printPreviews(g, cmd, previewOfDeletion(Document{Shape: def.ShapeTaskType, Name: req.Name}, res.GetRevision(), res.GetPreview()))
}

func invalidDocument(problems []def.Problem) error {
	var found []cli.Finding
	for _, p := range problems {
		found = append(found, cli.Finding{Path: p.Path, Message: p.Message})
	}
	return cli.NothingRegistered(found)
}

func wouldPublish(ctx context.Context, c *pawl.Client, r *apiv1.PublishRequest) (string, error) {
	if fault := fsm.BrokenMessage([]byte(r.Payload)); fault != "" {
		return "", cli.Refusalf("malformed", "payload: %s", fault)
	}
	if err := cli.WellFormed(&fsm.PublishEvent{Event: r.Event, ID: cmp.Or(r.MessageId, "new"), Payload: []byte(r.Payload)}); err != nil {
		return "", err
	}
	res, err := c.Events().ListHandlers(ctx, &apiv1.ListHandlersRequest{Event: r.Event, ActiveOnly: true})
	names := strings.Join(cli.Distinct(res.GetHandlers(), (*apiv1.EventHandler).GetName), ", ")
	return "publish a message to " + r.Event + "; its active handlers: " + cmp.Or(names, "none"), err
}

func wouldDrop(ctx context.Context, c *pawl.Client, sink string) (string, error) {
	res, err := c.Listeners().List(ctx, &apiv1.ListListenersRequest{})
	waiting := 0
	for _, l := range append(res.GetListeners(), res.GetSinks()...) {
		if l.Sink == sink {
			waiting = int(l.Waiting)
		}
	}
	return "drop " + cli.Count(waiting, "undelivered notification") + " for " + sink, err
}
