package service

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"iter"
	"math"
	"sort"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// auditService serves AuditService.
type auditService struct{ node *node.Node }

// List returns one page of the namespace's records. In the default namespace, the cluster's administrators get the records
// of all namespaces, because they need whole chains to verify them.
func (x *auditService) List(ctx context.Context, req *apiv1.ListAuditRecordsRequest) (*apiv1.ListAuditRecordsResponse, error) {
	q, err := parseAuditQuery(req)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	v, err := x.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	q.view = v
	q.allNamespaces = v.Namespace() == fsm.DefaultNamespace && x.node.Gate.CurrentRules(ctx).Allows(gate.CallerOf(ctx), access.ClusterAdmin)
	resp, size := q.page(v)
	if err := wire.Reserve(ctx, size); err != nil {
		return nil, wire.ReadError(err)
	}
	return resp, nil
}

// Status returns the head of each chain, and the progress of the sink.
func (x *auditService) Status(ctx context.Context, _ *apiv1.AuditStatusRequest) (*apiv1.AuditStatusResponse, error) {
	v, err := x.node.View(ctx, nil)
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
	if err := gate.ValidateBody(body); err != nil {
		return nil, wire.ChangeError(err)
	}
	if err := x.checkIntegration(ctx, req.Sink); err != nil || req.DryRun {
		return &apiv1.SetAuditSinkResponse{}, err
	}
	at, err := changed(ctx, x.node, req.RequestId, body)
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
	integration, _, err := named(ctx, x.node, nil, "integration", name, fsm.View.Integration)
	if err == nil && integration.Type != kind {
		return wire.ChangeError(wire.BadField("sink", "integration "+name+" has the type "+integration.Type+", not "+kind))
	}
	return err
}

func auditMessage(v fsm.View, r *access.Record) *apiv1.AuditRecord {
	hash := r.Sum()
	return &apiv1.AuditRecord{
		Chain: r.Chain.String(), Number: r.Number, Index: r.Index, Time: timestamppb.New(time.UnixMilli(r.Time)),
		Namespace: v.In(r.Namespace).NamespaceInfo().Name, NamespaceNumber: uint32(r.Namespace),
		Subject: wire.ValidText(string(r.Subject)), TokenId: r.Token.String(), Source: wire.ValidText(r.Source),
		Operation: wire.ValidText(r.Operation), Action: wire.ValidText(r.Action), Target: wire.ValidText(r.Target), Outcome: wire.ValidText(r.Outcome), Count: r.Count,
		PreviousHash: hex.EncodeToString(r.Previous[:]), Hash: hex.EncodeToString(hash[:]),
	}
}

// AuditJSON returns a record on one line, in the JSON form of the API and with all of its fields.
func AuditJSON(v fsm.View, r *access.Record) ([]byte, error) {
	raw, err := protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(auditMessage(v, r))
	if err != nil {
		return nil, err
	}
	var line bytes.Buffer
	err = json.Compact(&line, raw) // protojson varies its white space between builds
	return line.Bytes(), err
}

// The limits of one page of audit records. A page that reaches one of them ends with a cursor.
const (
	defaultAuditPage = 100
	maxAuditPage     = 1_000
	maxAuditScanned  = 10_000
	maxAuditBytes    = 1 << 20
)

// auditLog is the part of fsm.View that a query reads.
type auditLog interface {
	AuditChain(chain access.Chain) fsm.AuditChain
	AuditRecords(chain access.Chain, from uint64, descending bool) iter.Seq[access.Record]
}

// auditQuery is a validated request for audit records.
type auditQuery struct {
	*apiv1.ListAuditRecordsRequest
	// since is inclusive and until is exclusive. Both are in Unix milliseconds.
	since, until int64
	chains       []auditRange
	// view selects the namespace, unless allNamespaces is set.
	view          fsm.View
	allNamespaces bool
}

// auditRange is the part of a chain that a query has not read yet. It is empty if low is above high.
type auditRange struct {
	chain     access.Chain
	low, high uint64
	next      *access.Record // the record at the end from which the query reads; nil if the range is empty
}

func parseAuditQuery(req *apiv1.ListAuditRecordsRequest) (*auditQuery, error) {
	q := &auditQuery{ListAuditRecordsRequest: req, since: math.MinInt64, until: math.MaxInt64}
	for _, chain := range access.Chains() {
		if req.Chain == "" || req.Chain == chain.String() {
			q.chains = append(q.chains, auditRange{chain: chain, low: 1, high: math.MaxUint64})
		}
	}
	if req.Since != nil {
		q.since = req.Since.AsTime().UnixMilli()
	}
	if req.Until != nil {
		q.until = req.Until.AsTime().UnixMilli()
	}
	switch {
	case len(q.chains) == 0:
		return nil, wire.BadField("chain", "not a known chain; allowed are access, work, denied")
	case req.Limit < 0 || req.Limit > maxAuditPage:
		return nil, wire.BadField("limit", "must be between 1 and "+strconv.Itoa(maxAuditPage)+", or 0 for "+strconv.Itoa(defaultAuditPage))
	case q.since > q.until:
		return nil, wire.BadField("until", "must not be before since")
	case req.Cursor != "" && !q.resume(req.Cursor):
		return nil, wire.BadField("cursor", "not a cursor that this API returned for the same chain and order")
	}
	return q, nil
}

// cursor encodes the order, followed by the next record number of each chain.
func (q *auditQuery) cursor() string {
	text := "d"
	if q.Ascending {
		text = "a"
	}
	for i := range q.chains {
		text += "." + q.chains[i].chain.String() + "-" + strconv.FormatUint(*q.front(&q.chains[i]), 10)
	}
	return text
}

// resume narrows the ranges to the records that follow a cursor, and reports whether the cursor is valid.
func (q *auditQuery) resume(cursor string) bool {
	parts := strings.SplitN(cursor, ".", len(q.chains)+1)[1:]
	for i, part := range parts {
		_, digits, _ := strings.Cut(part, "-")
		*q.front(&q.chains[i]), _ = strconv.ParseUint(digits, 10, 64) // the comparison below detects an error
	}
	return q.cursor() == cursor
}

// front returns the bound of a range from which the query reads.
func (q *auditQuery) front(r *auditRange) *uint64 {
	if q.Ascending {
		return &r.low
	}
	return &r.high
}

// page merges the chains in log order, and returns the matching records with their encoded size.
func (q *auditQuery) page(log auditLog) (resp *apiv1.ListAuditRecordsResponse, size int) {
	for i := range q.chains {
		q.narrow(log, &q.chains[i])
	}
	resp = &apiv1.ListAuditRecordsResponse{}
	for scanned := 0; ; scanned++ {
		r := q.nextRange()
		if r == nil {
			return resp, size
		}
		if len(resp.Records) == int(cmp.Or(q.Limit, defaultAuditPage)) || scanned == maxAuditScanned || size >= maxAuditBytes {
			resp.Cursor = q.cursor()
			return resp, size
		}
		if q.matches(r.next) {
			m := auditMessage(q.view, r.next)
			resp.Records, size = append(resp.Records, m), size+proto.Size(m)
		}
		if q.Ascending {
			r.low++
		} else {
			r.high--
		}
		q.load(log, r)
	}
}

// narrow restricts a range to the stored records between since and until. Times never decrease along a chain.
func (q *auditQuery) narrow(log auditLog, r *auditRange) {
	c := log.AuditChain(r.chain)
	first := max(c.First, 1)
	firstFrom := func(millis int64) uint64 {
		return first + uint64(sort.Search(int(c.Last+1-first), func(i int) bool { return auditRecordAt(log, r.chain, first+uint64(i)).Time >= millis }))
	}
	r.low, r.high = max(r.low, firstFrom(q.since)), min(r.high, firstFrom(q.until)-1)
	q.load(log, r)
}

func (q *auditQuery) load(log auditLog, r *auditRange) {
	if r.next = nil; r.low <= r.high {
		r.next = auditRecordAt(log, r.chain, *q.front(r))
	}
}

// nextRange returns the range whose record is next in the query's order, or nil if all ranges are empty.
func (q *auditQuery) nextRange() (best *auditRange) {
	for i := range q.chains {
		if r := &q.chains[i]; r.next != nil && (best == nil || (r.next.Index < best.next.Index) == q.Ascending) {
			best = r
		}
	}
	return best
}

func (q *auditQuery) matches(r *access.Record) bool {
	return (q.allNamespaces || r.Namespace == q.view.Namespace()) &&
		strings.Contains(string(r.Subject), q.Subject) && strings.Contains(r.Action, q.Action) && strings.Contains(r.Target, q.Target)
}

// auditRecordAt returns the record with a number, which the chain must contain.
func auditRecordAt(log auditLog, chain access.Chain, number uint64) *access.Record {
	for r := range log.AuditRecords(chain, number, false) {
		return &r
	}
	panic("audit chain " + chain.String() + " lacks record " + strconv.FormatUint(number, 10))
}
