package transport

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// auditService serves AuditService.
type auditService struct{ s *Node }

// List returns one page of records.
func (x *auditService) List(ctx context.Context, req *apiv1.ListAuditRecordsRequest) (*apiv1.ListAuditRecordsResponse, error) {
	q, err := parseAuditQuery(req)
	if err != nil {
		return nil, readError(err)
	}
	v, err := x.s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	resp, size := q.page(v)
	if err := reserve(ctx, size); err != nil {
		return nil, readError(err)
	}
	return resp, nil
}

// Status returns the head of each chain, and the progress of the sink.
func (x *auditService) Status(ctx context.Context, _ *apiv1.AuditStatusRequest) (*apiv1.AuditStatusResponse, error) {
	v, err := x.s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.AuditStatusResponse{Sink: v.AuditSink()}
	for _, chain := range access.Chains() {
		m := &apiv1.AuditChain{Name: chain.String()}
		if c := v.AuditChain(chain); c.Last > 0 {
			m.First, m.Last, m.Delivered, m.Head = c.First, c.Last, c.Delivered, hex.EncodeToString(c.Head[:])
		}
		resp.Chains = append(resp.Chains, m)
	}
	return resp, nil
}

// SetSink sets or removes the sink.
func (x *auditService) SetSink(ctx context.Context, req *apiv1.SetAuditSinkRequest) (*apiv1.SetAuditSinkResponse, error) {
	body := &fsm.SetAuditSink{Sink: req.Sink}
	if err := validateBody(body); err != nil {
		return nil, changeError(err)
	}
	if err := x.checkIntegration(ctx, req.Sink); err != nil || req.DryRun {
		return &apiv1.SetAuditSinkResponse{}, err
	}
	at, err := x.s.changed(ctx, req.RequestId, body)
	return &apiv1.SetAuditSinkResponse{Position: at}, err
}

// checkIntegration rejects a sink whose integration cannot deliver, because a typo would stop the export unnoticed.
func (x *auditService) checkIntegration(ctx context.Context, sink string) error {
	if sink == "" {
		return nil
	}
	kind, rest, _ := strings.Cut(sink, ":")
	name, _, hasTopic := strings.Cut(rest, ":")
	if kind != "webhook" && !hasTopic { // Conductor's short form, such as kafka:TOPIC
		name = kind
	}
	integration, _, err := named(ctx, x.s, nil, "integration", name, fsm.View.Integration)
	if err == nil && integration.Type != kind {
		return changeError(badField("sink", "integration "+name+" has the type "+integration.Type+", not "+kind))
	}
	return err
}

func auditMessage(r *access.Record) *apiv1.AuditRecord {
	hash := r.Sum()
	return &apiv1.AuditRecord{
		Chain: r.Chain.String(), Number: r.Number, Index: r.Index, Time: timestamppb.New(time.UnixMilli(r.Time)),
		Namespace: access.DefaultNamespaceName, Subject: validText(string(r.Subject)), TokenId: r.Token.String(), Source: validText(r.Source),
		Operation: validText(r.Operation), Action: validText(r.Action), Target: validText(r.Target), Outcome: validText(r.Outcome), Count: r.Count,
		PreviousHash: hex.EncodeToString(r.Previous[:]), Hash: hex.EncodeToString(hash[:]),
	}
}

// AuditJSON returns a record on one line, in the JSON form of the API and with all of its fields.
func AuditJSON(r *access.Record) ([]byte, error) {
	raw, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(auditMessage(r))
	if err != nil {
		return nil, err
	}
	var line bytes.Buffer
	err = json.Compact(&line, raw) // protojson varies its white space between builds
	return line.Bytes(), err
}
