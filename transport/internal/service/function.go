package service

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// functions serves FunctionService.
type functions struct{ node *node.Node }

// Register creates the definition of a function, and sets its triggers.
func (f *functions) Register(ctx context.Context, req *apiv1.RegisterFunctionRequest) (*apiv1.RegisterFunctionResponse, error) {
	register, triggers, err := f.registerCommands(ctx, req)
	if err != nil {
		return nil, wire.ChangeError(f.node.LogInternal(err))
	}
	if register.Domain, err = f.commandDomain(ctx, req.Domain); err != nil {
		return nil, wire.ChangeError(err)
	}
	register.Application = req.Application
	register.Alone = f.registersAlone(ctx, register)
	out, err := f.node.Change(ctx, "", register)
	if err != nil {
		return nil, err
	}
	res := &apiv1.RegisterFunctionResponse{Existing: out.Result.Repeated, Position: out.Position.String(), Protocol: 1}
	supported, err := f.node.Gate.HasVersion(ctx, fsm.FunctionSagas)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if supported {
		res.Protocol = fsm.FunctionProtocol
	}
	isGuest, err := f.reportOwner(ctx, register, res)
	if err != nil {
		return nil, err
	}
	if req.Protocol != 0 && !isGuest { // A client that only starts the function may have any code.
		if _, err := declarePayloads(ctx, f.node, &fsm.DeclareFields{Domain: register.Domain, Payloads: functionPayloads(req)}); err != nil {
			return nil, err
		}
	}
	if err := f.reportSettings(ctx, req.Settings, register, res); err != nil {
		return nil, err
	}
	if err = f.reportSkipped(ctx, register, res); err == nil && triggers != nil {
		triggers.Domain, triggers.Application = register.Domain, register.Application
		err = f.setTriggers(ctx, triggers, res)
	}
	return res, err
}

// reportOwner reports whether a worker has registered a function of another owner, and warns an unnamed worker about
// that. Errors are ready for the client.
func (f *functions) reportOwner(ctx context.Context, c *fsm.RegisterFunction, res *apiv1.RegisterFunctionResponse) (isGuest bool, err error) {
	if c.Protocol == 0 || c.Domain != "" {
		return false, nil
	}
	v, err := f.node.ViewAt(ctx, "position", res.Position)
	if err != nil || !v.IsGuest(c.Name, c.Application) {
		return false, err
	}
	if d, _ := v.Declarers(fsm.CodeName{Name: c.Name}); c.Application == "" {
		res.Settings = append(res.Settings, &apiv1.Declaration{Name: c.Name, State: apiv1.Declaration_OUTDATED, Warning: fmt.Sprintf(
			"function %q belongs to application %q, so a worker without a name gets none of its work; set PAWL_BUILD=%[2]s if this is that application, "+
				"or run `pawl build delete %[2]s` if it no longer has that name", c.Name, d.Owner)})
	}
	return true, nil
}

// registerCommands validates a registration. The second command is nil if the request has no list of triggers.
func (f *functions) registerCommands(ctx context.Context, req *apiv1.RegisterFunctionRequest) (*fsm.RegisterFunction, *fsm.SetTriggers, error) {
	if problems := def.NameProblems(req.Name); len(problems) > 0 {
		return nil, nil, fsm.Invalid(problems)
	}
	triggers, err := f.triggerCommand(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	register := &fsm.RegisterFunction{Name: req.Name, Entity: req.Entity, Version: req.Version, Protocol: wire.CommandProtocol(req.Protocol),
		Requests: declaredRequests(req), Strict: req.Strict, ForwardOnly: req.ForwardOnly}
	if err := f.declareSettings(ctx, req.Settings, register); err != nil {
		return nil, nil, err
	}
	if err := f.declareFields(ctx, req, register); err != nil {
		return nil, nil, err
	}
	return register, triggers, f.declareTools(ctx, req, register)
}

func declaredRequests(req *apiv1.RegisterFunctionRequest) (list []fsm.RequestDeclaration) {
	for _, d := range req.Requests {
		list = append(list, fsm.RequestDeclaration{Name: d.GetName(), Starts: d.GetStarts()})
	}
	return list
}

// optionalFeatures has the State version from which all nodes support each feature. Skipped time and task logs do not
// change State, but arrived in the same release as checkpoints.
var optionalFeatures = map[string]fsm.Version{
	"tools": fsm.Tools, "builds": fsm.Builds,
	"checkpoints": fsm.Checkpoints, "request_context": fsm.RequestContexts, "skipped_time": fsm.Checkpoints,
	"step_defaults": fsm.StepDefaults, "task_logs": fsm.Checkpoints, "triggers": fsm.Triggers, "interaction": fsm.Interaction,
	"inline_steps": fsm.InlineSteps, "rerun_result": fsm.RerunResults, "repairs": fsm.Repairs,

	"compensation_selection": fsm.CompensationSelection,
	"namespaces":             fsm.Namespaces,
	"forward_only":           fsm.ForwardOnly,
	"message_order":          fsm.Version19,
	"rerun_all_later":        fsm.RerunsCanRepeatAllLater,
	"cancel_once":            fsm.Version20,
	"cancel_final":           fsm.Version20,
	"stall_exits":            fsm.Version20,
	"applications":           fsm.NamedApplications,
	"keep_keys":              fsm.Version20,
}

// Features returns the optional features that all nodes support.
func (f *functions) Features(ctx context.Context, _ *apiv1.ListFeaturesRequest) (*apiv1.ListFeaturesResponse, error) {
	res := &apiv1.ListFeaturesResponse{}
	v, err := f.node.View(ctx, nil)
	for _, name := range slices.Sorted(maps.Keys(optionalFeatures)) {
		if err == nil && v.Version() >= optionalFeatures[name] {
			res.Features = append(res.Features, name)
		}
	}
	return res, err
}

// Calls returns a page of the calls of an execution.
func (f *functions) Calls(ctx context.Context, req *apiv1.ListCallsRequest) (*apiv1.ListCallsResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	v, err := f.node.ViewOf(ctx, req.Read, id)
	if err != nil {
		return nil, err
	}
	page, rej := v.Calls(fsm.CallQuery{Exec: id, From: req.From, Masked: true, Inputs: req.Inputs})
	if rej != nil {
		return nil, wire.ReadError(rej)
	}
	return &apiv1.ListCallsResponse{Journal: wire.Journal("", &page), Position: wire.Position(v).String()}, nil
}

// commandDomain returns the domain for the commands of a registration. It is empty until all nodes can read it.
func (f *functions) commandDomain(ctx context.Context, domain string) (string, error) {
	if domain == "" {
		return "", nil
	}
	if supported, err := f.node.Gate.HasVersion(ctx, fsm.DomainsOwnDeclarations); !supported {
		return "", err
	}
	if v, _ := f.node.Gate.Stale(ctx); v.IsBuild(domain) { // The worker would take the build's tasks, although its code is unchecked.
		return "", wire.BadField("domain", fmt.Sprintf("%q is the name of a build; set PAWL_BUILD instead, or choose another domain", domain))
	}
	return domain, nil
}

// reportSkipped lists the changes that a registration with a domain has not made. Errors are ready for the client.
func (f *functions) reportSkipped(ctx context.Context, c *fsm.RegisterFunction, res *apiv1.RegisterFunctionResponse) error {
	if c.Domain == "" {
		return nil
	}
	v, err := f.node.ViewAt(ctx, "position", res.Position)
	if err != nil {
		return err
	}
	_, skipped := v.RestrictToDomain(c)
	for _, subject := range skipped {
		res.Settings = append(res.Settings, skippedDeclaration(c.Name, subject, c.Domain))
	}
	if outside := v.VersionOutsideDomain(c.Name, c.Domain); outside != 0 && outside < c.Version {
		res.Settings = append(res.Settings, &apiv1.Declaration{Name: c.Name, State: apiv1.Declaration_ACTIVE, Warning: fmt.Sprintf(
			"only domain %q has registered version %d of function %q, so triggers and starts in other domains keep their version; "+
				"to make it the default, call register() (Register in Go)", c.Domain, c.Version, c.Name)})
	}
	return nil
}

func skippedDeclaration(name, subject, domain string) *apiv1.Declaration {
	return &apiv1.Declaration{Name: name, State: apiv1.Declaration_SKIPPED, Warning: fmt.Sprintf(
		"skipped a change to %s, because the current declaration comes from outside domain %q; "+
			"to apply this code's declaration to all domains, call register() (Register in Go)", subject, domain)}
}

// declareTools adds the tool declarations of a registration to its command, and checks their schemas. It omits
// disabled declarations during an upgrade, because every worker sends them.
func (f *functions) declareTools(ctx context.Context, req *apiv1.RegisterFunctionRequest, c *fsm.RegisterFunction) error {
	supported, err := f.node.Gate.HasVersion(ctx, fsm.Tools)
	if err != nil {
		return err
	}
	var schemas []def.Program
	convert := func(field string, d *apiv1.ToolDeclaration) *fsm.ToolDeclaration {
		switch {
		case d == nil, !d.Enabled && !supported:
			return nil
		case !d.Enabled:
			return &fsm.ToolDeclaration{}
		}
		for _, schema := range [][2]string{{".inputSchema", d.InputSchema}, {".outputSchema", d.OutputSchema}} {
			if schema[1] != "" {
				schemas = append(schemas, def.Program{Path: field + schema[0], Language: def.LanguageSchema, Source: schema[1]})
			}
		}
		return &fsm.ToolDeclaration{Enabled: true, Description: d.Description, InputSchema: d.InputSchema, OutputSchema: d.OutputSchema}
	}
	c.Tool = convert("tool", req.Tool)
	for i, d := range req.Requests {
		c.Requests[i].Tool = convert(fmt.Sprintf("requests[%d].tool", i), d.GetTool())
	}
	if len(schemas) == 0 {
		return nil
	}
	if _, err := f.node.Gate.Command(ctx, gate.Proposal{Body: c}); err != nil { // checks the permission and the sizes first
		return err
	}
	problems, err := f.node.ScriptProblems(ctx, schemas)
	if len(problems) > 0 {
		return fsm.Invalid(problems)
	}
	return err
}
