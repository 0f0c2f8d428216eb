package builtin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// auditRig runs the job on a real state machine, and records the published messages.
type auditRig struct {
	*office
	mu       sync.Mutex
	received map[string][]string // by sink
	attempts int
	// accept decides whether the sink takes a message. It runs with mu held.
	accept func(body string) bool
}

func newAuditRig(t *testing.T, accept func(body string) bool) *auditRig {
	r := &auditRig{office: newOffice(t, &fsm.RequireKey{}), received: map[string][]string{}, accept: accept}
	r.serve(AuditSink(AuditSinkConfig{
		Views: r.office, Proposer: r, Publish: r.publish, Log: slog.New(slog.DiscardHandler),
		Encode: func(x *access.Record) ([]byte, error) { return fmt.Appendf(nil, "%s:%d", x.Chain, x.Number), nil },
	}))
	return r
}

// Propose also returns the position, as a cluster does.
func (r *auditRig) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	out, err := r.office.Propose(ctx, c)
	out.Position.Index = r.view().Index()
	return out, err
}

func (r *auditRig) publish(_ context.Context, sink string, m broker.Message) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.attempts++; !r.accept(string(m.Body)) {
		return errors.New("unavailable")
	}
	r.received[sink] = append(r.received[sink], string(m.Body))
	return nil
}

func (r *auditRig) record(n int) {
	r.enter(slices.Repeat([]fsm.Body{&fsm.RecordOperation{Action: "backup"}}, n)...)
}

// settle lets an hour pass, and returns the number of log entries and publish attempts in it.
func (r *auditRig) settle() (entries uint64, attempts int) {
	before := r.view().Index()
	time.Sleep(time.Hour)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	attempts, r.attempts = r.attempts, 0
	return r.view().Index() - before, attempts
}

func (r *auditRig) wantAccessRecords(sink string, last int) {
	r.t.Helper()
	var want []string
	for n := range last {
		want = append(want, fmt.Sprint("access:", n+1))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := r.received[sink]; !slices.Equal(got, want) {
		r.t.Errorf("%s received %v, want access:1 to access:%d", sink, got, last)
	}
}

func TestAuditSinkReceivesEachRecordInOrderAndIdlesWithoutEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAuditRig(t, func(string) bool { return true })
		r.record(2*maxAuditBatch + 48)
		if entries, attempts := r.settle(); entries != 0 || attempts != 0 {
			t.Errorf("without a sink: got %d entries and %d attempts, want none", entries, attempts)
		}
		r.must(&fsm.SetAuditSink{Sink: "webhook:a"})
		r.settle()
		r.wantAccessRecords("webhook:a", 250)
		if entries, attempts := r.settle(); entries != 0 || attempts != 0 {
			t.Errorf("while idle: got %d entries and %d attempts, want none", entries, attempts)
		}
		r.must(&fsm.SetAuditSink{Sink: "webhook:b"})
		r.settle()
		r.wantAccessRecords("webhook:a", 250)
		r.wantAccessRecords("webhook:b", 251)
	})
}

func TestAuditSinkBacksOffAndSkipsNoRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := "access:5"
		r := newAuditRig(t, func(body string) bool { return body != refused })
		r.record(8)
		r.must(&fsm.SetAuditSink{Sink: "webhook:a"})
		r.settle()
		r.wantAccessRecords("webhook:a", 4)
		if got := r.view().AuditChain(access.ChainAccess).Delivered; got != 4 {
			t.Errorf("got %d acknowledged records, want 4", got)
		}
		if entries, attempts := r.settle(); entries != 0 || attempts == 0 || attempts > int(time.Hour/dutyPauseMax)+1 {
			t.Errorf("got %d entries and %d attempts in an hour, want no entry and one attempt every %s", entries, attempts, dutyPauseMax)
		}
		r.mu.Lock()
		refused = ""
		r.mu.Unlock()
		r.settle()
		r.wantAccessRecords("webhook:a", 10)
	})
}
