package builtin

import (
	"context"
	"encoding/hex"
	"fmt"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

const (
	// maxAuditBatch limits the records of one chain that are published before an acknowledgement, and
	// therefore the records that a new leader publishes again.
	maxAuditBatch = 100
	// auditBatchTime ends a batch early, so that a slow sink does not delay the other chains or its own replacement.
	auditBatchTime = time.Second
)

// AuditSinkConfig holds the dependencies of the audit sink's job. All fields are required.
type AuditSinkConfig struct {
	Views    LeaderViews
	Proposer Proposer
	// Encode returns the JSON form of a record.
	Encode func(r *access.Record) ([]byte, error)
	// Publish returns nil once the sink has accepted the message.
	Publish func(ctx context.Context, sink string, m broker.Message) error
	Log     *slog.Logger
}

// AuditSink returns the leader job that publishes audit records to the configured sink. The sink receives
// the records of each chain in order and at least once. The job proposes nothing while the sink is up to
// date or unavailable, and never skips a record that the cluster still stores.
func AuditSink(c AuditSinkConfig) Duty {
	job := &auditSink{AuditSinkConfig: c}
	return Duty{Name: "publish audit records", Asked: func(a *fsm.Applied) bool { return a.Audited }, Do: job.drain}
}

type auditSink struct {
	AuditSinkConfig
	// acknowledged is the position of the last acknowledgement. An older view would repeat its records.
	acknowledged fsm.Position
}

// drain publishes batches until no chain has a backlog. Duties retries it with a backoff after an error.
func (s *auditSink) drain(ctx context.Context, v fsm.View) (err error) {
	chains := access.Chains()
	for turn, idle := 0, 0; idle < len(chains); turn++ {
		if v.Index() < s.acknowledged.Index {
			if v, err = s.Views.AtLeast(ctx, s.acknowledged); err != nil {
				return err
			}
		}
		batch := s.backlog(v, chains[turn%len(chains)])
		if len(batch) == 0 {
			idle++
			continue
		}
		idle = 0
		if err := s.deliver(ctx, v.AuditSink(), batch); err != nil {
			return err
		}
	}
	return nil
}

// backlog returns the oldest records of a chain that the sink has not acknowledged.
func (s *auditSink) backlog(v fsm.View, chain access.Chain) (batch []access.Record) {
	c := v.AuditChain(chain)
	if v.AuditSink() == "" || c.Delivered >= c.Last {
		return nil
	}
	for r := range v.AuditRecords(chain, max(c.First, c.Delivered+1), false) {
		if batch = append(batch, r); len(batch) == maxAuditBatch {
			break
		}
	}
	if c.Delivered > 0 && c.First > c.Delivered+1 {
		s.Log.Error("audit records were deleted before the sink received them", "chain", chain.String(), "from", c.Delivered+1, "to", c.First-1)
	}
	return batch
}

// deliver publishes records of one chain until one fails, and acknowledges those that the sink accepted.
func (s *auditSink) deliver(ctx context.Context, sink string, batch []access.Record) error {
	var accepted uint64
	var failure error
	start := time.Now()
	for i := range batch {
		if failure = s.publish(ctx, sink, &batch[i]); failure != nil {
			break
		}
		if accepted = batch[i].Number; time.Since(start) >= auditBatchTime {
			break
		}
	}
	if accepted == 0 {
		return failure
	}
	out, err := s.Proposer.Propose(ctx, &fsm.Command{Body: &fsm.AcknowledgeAudit{Sink: sink, Chain: batch[0].Chain, Number: accepted}})
	if err == nil && out.Result.Rejection != nil {
		err = out.Result.Rejection
	}
	if err != nil {
		return fmt.Errorf("acknowledge audit records: %w", err)
	}
	s.acknowledged = out.Position
	return failure
}

// publish sends one record. The message id includes the hash, because a restored cluster reuses record numbers.
func (s *auditSink) publish(ctx context.Context, sink string, r *access.Record) error {
	body, err := s.Encode(r)
	if err == nil {
		hash := r.Sum()
		id := fmt.Sprintf("%s:%d:%s", r.Chain, r.Number, hex.EncodeToString(hash[:]))
		err = s.Publish(ctx, sink, broker.Message{ID: id, Index: r.Index, Made: r.Time, Key: r.Chain.String(), Body: body})
	}
	if err != nil {
		return fmt.Errorf("publish audit record %s:%d to %s: %w", r.Chain, r.Number, sink, err)
	}
	return nil
}
