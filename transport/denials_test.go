package transport

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

func TestRefusalsAreCountedLoggedAndSummarisedWithinBounds(t *testing.T) {
	s := serveEnforced(t)
	worker := s.account("mailer", access.RoleWorker)
	for range 3 {
		s.expect(t, worker, listDefinitions, "", 403)
	}
	const strangers = 3 * fsm.MaxDenials
	for range strangers {
		token, _ := randomToken()
		s.expect(t, token, listDefinitions, "", 401)
	}
	s.expect(t, s.rootToken(), "GET /metrics", "", 200,
		`pawl_access_denials_total{reason="missing_permission"} 3`, `pawl_access_denials_total{reason="invalid_credential"} 60`)
	if lines := strings.Count(s.logged.String(), "refused a call"); lines < gate.DenialLogBurst || lines > strangers/2 {
		t.Errorf("got %d log lines, want about %d", lines, gate.DenialLogBurst)
	}

	s.replica.noQuorum.Store(true)
	s.server.node.Gate.FlushDenials(t.Context())
	s.replica.noQuorum.Store(false)
	before := s.latest().Index()
	s.server.node.Gate.FlushDenials(t.Context())
	s.server.node.Gate.FlushDenials(t.Context())
	records, total := s.auditRecords(access.ChainDenied), uint64(0)
	for _, r := range records {
		total += r.Count
		if r.Subject == "account:mailer" && (r.Count != 3 || r.Token != idOf(worker) || r.Operation != listDefinitions || r.Outcome != "missing permission definition.read") {
			t.Errorf("got the record %+v", r)
		}
	}
	if entries := s.latest().Index() - before; entries != 1 || len(records) > fsm.MaxDenials || total != strangers+3 {
		t.Errorf("got %d entries with %d records of %d refusals, want 1 with at most %d of %d", entries, len(records), total, fsm.MaxDenials, strangers+3)
	}
}
