package service

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Policies and task types have revisions. All RPCs that change one of them use revise, so that conditions,
// reasons and dry runs work alike.

// edit is a requested change to a policy or a task type.
type edit struct {
	kind   fsm.DocumentKind
	name   string
	source []byte // nil deletes the document

	ifRevision          int32
	ifAbsent, asDefault bool
	reason, requestID   string
	dryRun              bool
}

// edited is the outcome of an edit.
type edited struct {
	position           string
	revision           int32
	unchanged, skipped bool
	preview            *apiv1.ChangePreview // only after a dry run
	warnings           []*apiv1.Problem
}

// editRequest is implemented by the requests that delete or restore a document.
type editRequest interface {
	GetName() string
	GetRequestId() string
	GetIfRevision() int32
	GetReason() string
	GetDryRun() bool
}

func deletion(kind fsm.DocumentKind, req editRequest) edit {
	return edit{kind: kind, name: req.GetName(), ifRevision: req.GetIfRevision(), reason: req.GetReason(),
		requestID: req.GetRequestId(), dryRun: req.GetDryRun()}
}

// applyRevision is Apply for a valid policy or task type.
func (d *definitions) applyRevision(ctx context.Context, kind fsm.DocumentKind, name string, source []byte, req *apiv1.ApplyDefinitionRequest) (*apiv1.ApplyDefinitionResponse, error) {
	out, err := revise(ctx, d.node, edit{kind: kind, name: name, source: source, ifRevision: req.IfRevision, ifAbsent: req.IfAbsent,
		asDefault: req.AsDefault, reason: req.Reason, requestID: req.RequestId, dryRun: req.DryRun})
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ApplyDefinitionResponse{Name: name, Kind: apiv1.DefinitionKind_TASK_TYPE, Position: out.position,
		Revision: out.revision, Unchanged: out.unchanged, Skipped: out.skipped, Preview: out.preview, Warnings: out.warnings}
	if kind == fsm.DocumentPolicy {
		resp.Kind = apiv1.DefinitionKind_POLICY
	}
	if out.skipped {
		resp.SkippedDocuments = []string{kind.String() + " " + name}
	}
	return resp, nil
}

// History returns the revisions of a policy or a task type, each with its differences to the previous one.
func (d *definitions) History(ctx context.Context, req *apiv1.DefinitionHistoryRequest) (*apiv1.DefinitionHistoryResponse, error) {
	kind, all, at, err := revisions(ctx, d.node, req.Read, req.Kind, req.Name)
	if err != nil {
		return nil, err
	}
	resp, size := &apiv1.DefinitionHistoryResponse{Position: at}, 0
	for i, r := range all {
		m := &apiv1.Revision{Revision: int32(r.Number), Created: wire.Timestamp(r.At), By: wire.ValidText(r.By), Reason: wire.ValidText(r.Reason),
			AsDefault: r.Default, Deleted: r.Source == nil, Source: string(r.Source)}
		if i+1 < len(all) {
			m.Diff, m.DiffTruncated = diffDocuments(kind, all[i+1].Source, r.Source)
		} else if r.Number == 1 {
			m.Diff, m.DiffTruncated = diffDocuments(kind, nil, r.Source)
		}
		size += proto.Size(m)
		if err := wire.Reserve(ctx, size); err != nil {
			return nil, wire.ReadError(err)
		}
		resp.Revisions = append(resp.Revisions, m)
	}
	return resp, nil
}

// Rollback restores an earlier revision as a new one.
func (d *definitions) Rollback(ctx context.Context, req *apiv1.RollbackDefinitionRequest) (*apiv1.RollbackDefinitionResponse, error) {
	if req.ToRevision <= 0 {
		return nil, wire.ChangeError(wire.BadField("toRevision", "required: the number of a revision"))
	}
	kind, all, at, err := revisions(ctx, d.node, nil, req.Kind, req.Name)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(r fsm.Revision) bool { return r.Number == uint32(req.ToRevision) })
	if i < 0 {
		return nil, wire.ChangeError(&fsm.Rejection{Code: fsm.NotFound, Field: "toRevision", Message: fmt.Sprintf(
			"%s %q has no revision %d; its revisions are %d to %d", kind, req.Name, req.ToRevision, all[len(all)-1].Number, all[0].Number)})
	}
	// The command does not depend on the current revision, so a retry with the same request id is recognized.
	e := deletion(kind, req)
	e.source, e.reason = all[i].Source, fmt.Sprint("rollback to revision ", req.ToRevision)
	if req.Reason != "" {
		e.reason += ": " + req.Reason
	}
	out, err := revise(ctx, d.node, e)
	if e.source == nil && isNotFound(err) { // the document is already deleted
		out, err = edited{position: at, revision: int32(all[0].Number), unchanged: true}, nil
		if req.IfRevision != 0 && req.IfRevision != out.revision {
			err = wire.ChangeError(&fsm.Rejection{Code: fsm.Conflict, Message: fmt.Sprintf("%s %q is at revision %d, not %d", kind, req.Name, out.revision, req.IfRevision)})
		}
	}
	return &apiv1.RollbackDefinitionResponse{Position: out.position, Revision: out.revision, Unchanged: out.unchanged, Preview: out.preview, Warnings: out.warnings}, err
}

func isNotFound(err error) bool { return connect.CodeOf(err) == connect.CodeNotFound }

// revisions returns the revisions of a document, newest first. It returns an error instead of an empty list.
func revisions(ctx context.Context, n *node.Node, r *apiv1.Read, of apiv1.DefinitionKind, name string) (kind fsm.DocumentKind, all []fsm.Revision, at string, err error) {
	switch of {
	case apiv1.DefinitionKind_POLICY:
		kind = fsm.DocumentPolicy
	case apiv1.DefinitionKind_TASK_TYPE:
		kind = fsm.DocumentTaskType
	default:
		return 0, nil, "", wire.ReadError(wire.BadField("kind", "must be POLICY or TASK_TYPE; workflow definitions have versions instead of revisions"))
	}
	v, err := n.View(ctx, r)
	if err != nil {
		return 0, nil, "", err
	}
	if v.Version() < fsm.DocumentsHaveRevisions {
		return 0, nil, "", wire.ReadError(fsm.PoliciesUnavailable())
	}
	if all = slices.Collect(v.Revisions(kind, name)); len(all) == 0 {
		return 0, nil, "", wire.ReadError(wire.NotFound(kind.String(), name))
	}
	return kind, all, wire.Position(v).String(), nil
}

// currentRevision returns the newest revision of a document. Its number is 0 if there is none.
func currentRevision(v fsm.View, kind fsm.DocumentKind, name string) fsm.Revision {
	for r := range v.Revisions(kind, name) {
		return r
	}
	return fsm.Revision{}
}

// revise makes or previews an edit. Its errors are ready for the client.
func revise(ctx context.Context, n *node.Node, e edit) (edited, error) {
	out, err := submit(ctx, n, e)
	if err == nil && e.kind == fsm.DocumentTaskType && e.source != nil && !out.skipped && !out.unchanged {
		v, _ := n.Gate.Stale(ctx)
		out.warnings = replacedOptionWarnings(v, e.name, e.source)
	}
	return out, err
}

// submit proposes or previews the command of an edit.
func submit(ctx context.Context, n *node.Node, e edit) (edited, error) {
	change, err := changeOf(ctx, n, &e)
	if err != nil {
		return edited{}, err
	}
	var body fsm.Body
	switch policy := e.kind == fsm.DocumentPolicy; {
	case policy && e.source == nil:
		body = &fsm.DeletePolicy{Name: e.name, Change: change}
	case policy:
		body = &fsm.PutPolicy{Source: e.source, Change: change}
	case e.source == nil:
		body = &fsm.DeleteTaskType{Name: e.name, Change: change}
	default:
		body = &fsm.PutTaskType{Source: e.source, Change: change}
	}
	if e.dryRun {
		return preview(ctx, n, &e, body)
	}
	out, err := n.Change(ctx, e.requestID, body)
	return edited{position: out.Position.String(), revision: out.Result.Version, unchanged: out.Result.Repeated, skipped: out.Result.Ignored}, err
}

// changeOf returns the conditions of an edit. It omits Default during an upgrade, so that workers can still start.
func changeOf(ctx context.Context, n *node.Node, e *edit) (fsm.Change, error) {
	change := fsm.Change{IfRevision: uint32(e.ifRevision), IfAbsent: e.ifAbsent, Default: e.asDefault, Reason: e.reason}
	if e.ifRevision < 0 {
		return change, wire.ChangeError(wire.BadField("ifRevision", "must be positive, or 0 to accept any revision"))
	}
	if e.kind != fsm.DocumentPolicy && e.asDefault && !e.ifAbsent && e.ifRevision == 0 {
		if known, err := n.Gate.HasVersion(ctx, fsm.DocumentsHaveRevisions); err != nil {
			return change, wire.ReadError(n.LogInternal(err))
		} else if !known {
			return fsm.Change{}, nil
		}
	}
	return change, nil
}

// preview is the dry run of an edit whose command is body.
func preview(ctx context.Context, n *node.Node, e *edit, body fsm.Body) (edited, error) {
	if err := cmp.Or(n.Gate.Authorize(ctx, body), n.Gate.CheckVersion(ctx, body)); err != nil {
		return edited{}, wire.ReadError(n.LogInternal(err))
	}
	if err := gate.ValidateBody(body); err != nil {
		return edited{}, wire.ReadError(wire.ClientFields(err))
	}
	v, err := n.View(ctx, nil)
	if err != nil {
		return edited{}, err
	}
	effect, rejection := fsm.PreviewChange(v, body)
	if rejection != nil {
		return edited{}, wire.ReadError(wire.ClientFields(rejection))
	}
	current := currentRevision(v, e.kind, e.name)
	out := edited{position: wire.Position(v).String(), revision: int32(current.Number), preview: &apiv1.ChangePreview{
		Tasks: int32(effect.Tasks), Held: int32(effect.Held), Released: int32(effect.Released), TimedOut: int32(effect.TimedOut),
		MissingKey: int32(effect.MissingKey), Truncated: effect.Truncated,
	}}
	out.preview.Diff, out.preview.DiffTruncated = diffDocuments(e.kind, current.Source, e.source)
	if current.Source != nil && e.source != nil {
		out.unchanged = len(shapeOf(e.kind).Changes(current.Source, e.source)) == 0
		out.skipped = !out.unchanged && (e.ifAbsent || e.asDefault && !current.Default && e.ifRevision == 0)
	}
	if n.Gate.Allows(ctx, access.ExecutionRead, "") { // keys are parts of payloads
		out.preview.Keys = policyKeys(effect.Keys)
	}
	return out, nil
}

func shapeOf(kind fsm.DocumentKind) def.Shape {
	if kind == fsm.DocumentPolicy {
		return def.ShapePolicy
	}
	return def.ShapeTaskType
}

// maxFieldChanges limits a diff, because a policy can have thousands of overrides.
const maxFieldChanges = 200

// plainMember matches the member names that a path spells without quotes.
var plainMember = regexp.MustCompile(`^[\w-]+$`)

// diff collects the differences between two versions of a document.
type diff struct {
	changes   []*apiv1.FieldChange
	truncated bool
}

// diffDocuments returns the changed fields of a policy or a task type, ordered by path. A version is nil if the
// document does not exist. Objects are compared by member, and lists as a whole.
func diffDocuments(kind fsm.DocumentKind, before, after []byte) (changes []*apiv1.FieldChange, truncated bool) {
	var d diff
	eachMember(before, after, func(name string, a, b []byte) {
		switch {
		case kind == fsm.DocumentPolicy && name == "policy":
		case kind == fsm.DocumentTaskType && (name == "name" || len(def.ShapeTaskType.Changes(objectOf(name, a), objectOf(name, b))) == 0):
			// Conductor's clients spell out defaults and timestamps, which change nothing.
		default:
			d.compare(memberPath("", name), a, b)
		}
	})
	return d.changes, d.truncated
}

func (d *diff) compare(path string, a, b []byte) {
	objectOrAbsent := func(raw []byte) bool { return raw == nil || expr.KindOf(raw) == expr.Map }
	switch {
	case d.truncated:
	case objectOrAbsent(a) && objectOrAbsent(b) && expr.Count(a)+expr.Count(b) > 0:
		eachMember(a, b, func(name string, a, b []byte) { d.compare(memberPath(path, name), a, b) })
	case a != nil && b != nil && bytes.Equal(expr.AppendAlike(nil, a), expr.AppendAlike(nil, b)):
	case len(d.changes) == maxFieldChanges:
		d.truncated = true
	default:
		d.changes = append(d.changes, &apiv1.FieldChange{Path: wire.ValidText(path), OldValue: compactJSON(a), NewValue: compactJSON(b)})
	}
}

// eachMember visits the members of two objects by name. An object or a value is nil if it is absent.
func eachMember(a, b []byte, visit func(name string, a, b []byte)) {
	values := map[string][2][]byte{}
	for side, object := range [][]byte{a, b} {
		for name, value := range expr.Members(object) {
			pair := values[name]
			pair[side] = value
			values[name] = pair
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		visit(name, values[name][0], values[name][1])
	}
}

func memberPath(parent, name string) string {
	switch {
	case !plainMember.MatchString(name):
		return parent + "[" + strconv.Quote(name) + "]"
	case parent == "":
		return name
	}
	return parent + "." + name
}

// objectOf returns a JSON object with one member, or without any if value is nil.
func objectOf(name string, value []byte) []byte {
	if value == nil {
		return []byte("{}")
	}
	return slices.Concat(expr.AppendString([]byte("{"), name), []byte(":"), value, []byte("}"))
}

func compactJSON(raw []byte) string {
	var out bytes.Buffer
	_ = json.Compact(&out, raw) // only an absent value is invalid, and it stays empty
	return wire.ValidText(out.String())
}
