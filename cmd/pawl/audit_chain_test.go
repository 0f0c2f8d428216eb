package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/security"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport"
)

// auditLines returns a chain as a sink receives it, and the head after each record.
func auditLines(t testing.TB, targets ...string) (lines, heads []string) {
	var previous access.Hash
	for i, target := range targets {
		r := access.Record{
			Chain: access.ChainAccess, Number: uint64(i + 1), Index: uint64(10 + i), Time: 1_700_000_000_123, Subject: "account:ann", Token: 7,
			Source: "127.0.0.1", Operation: "op", Action: "token.issue", Target: target, Outcome: "ok", Previous: previous,
		}
		line, err := transport.AuditJSON(fsm.View{}, &r)
		if err != nil {
			t.Fatal(err)
		}
		previous = r.Sum()
		lines, heads = append(lines, string(line)), append(heads, security.AuditHead{Chain: r.Chain, Number: r.Number, Hash: previous}.String())
	}
	return lines, heads
}

func TestAuditVerifyDetectsChangedAndMissingRecords(t *testing.T) {
	l, heads := auditLines(t, "a", "b", "c", "d")
	forged, _ := auditLines(t, "a", "x", "c", "d")
	for name, c := range map[string]struct {
		lines      []string
		head, want string
		code       int
	}{
		"intact":              {l, heads[1], heads[3], 0},
		"redelivered":         {slices.Concat(l[:3], []string{""}, l[1:]), heads[3], heads[3], 0},
		"oldest deleted":      {l[2:], heads[1], "records 3 to 4 are intact", 0},
		"head too old":        {l[2:], heads[0], "cannot be checked", cli.ExitFailed},
		"gap":                 {[]string{l[0], l[3]}, heads[0], "records 2 to 3 are missing", cli.ExitFailed},
		"truncated":           {l[:3], heads[3], "ends at record 3", cli.ExitFailed},
		"one record replaced": {[]string{l[0], forged[1], l[2]}, heads[0], "record 3 does not contain the hash", cli.ExitFailed},
		"chain rewritten":     {forged, heads[2], "record 3 differs from the head", cli.ExitFailed},
		"two histories":       {slices.Concat(l, forged), heads[0], "record 2 appears twice", cli.ExitFailed},
		"out of order":        {[]string{l[2], l[0]}, heads[2], "record 1 is out of order", cli.ExitFailed},
		"not JSON":            {[]string{l[0], "{"}, heads[0], "line 2 is not an audit record", cli.ExitFailed},
		"empty":               {nil, heads[0], "no audit records", cli.ExitFailed},
		"invalid head":        {l, heads[0][:40], "is not CHAIN:NUMBER:HASH", cli.ExitUsage},
	} {
		r := inProcess(t.Context(), "audit", "verify", "--head", c.head, "--file", write(t, "audit.jsonl", strings.Join(c.lines, "\n")))
		if r.code != c.code || !strings.Contains(r.out+r.errs, c.want) || r.code != 0 && r.out != "" {
			t.Errorf("%s: got %+v, want exit code %d and %q", name, r, c.code, c.want)
		}
	}
}

func TestEveryFieldOfAnAuditRecordIsCoveredByItsHash(t *testing.T) {
	lines, _ := auditLines(t, "a")
	var fields map[string]any
	if err := json.Unmarshal([]byte(lines[0]), &fields); err != nil {
		t.Fatal(err)
	}
	changed := map[string]string{"chain": "work", "count": "1", "time": "2023-11-14T22:13:20.123001Z"}
	for name, value := range fields {
		text, _ := value.(string) // A number field also accepts a string.
		if fields[name] = text + "1"; changed[name] != "" {
			fields[name] = changed[name]
		}
		line, _ := json.Marshal(fields)
		fields[name] = value
		chains, err := security.CheckAuditLines(strings.NewReader(string(line)))
		if err != nil || !slices.ContainsFunc(chains, func(c *security.ChainCheck) bool { return len(c.Problems) > 0 }) {
			t.Errorf("got no problem and error %v after a change of %s, want a problem", err, name)
		}
	}
}

func FuzzAuditLines(f *testing.F) {
	lines, heads := auditLines(f, "a", "b")
	f.Add(strings.Join(lines, "\n"), heads[0])
	f.Add(`{"chain":"work","number":"18446744073709551615"}`+"\n"+`{"chain":"work","number":1,"hash":"zz"}`, "work:0:")
	f.Fuzz(func(t *testing.T, text, head string) {
		chains, _ := security.CheckAuditLines(strings.NewReader(text))
		for _, c := range chains {
			if h, ok := security.ParseAuditHead(head); ok {
				c.Compare(h)
			}
			if len(c.Problems) > security.MaxChainProblems || len(c.Problems) > 0 && c.Head != "" {
				t.Errorf("got head %q with %d problems, want no head and at most %d problems", c.Head, len(c.Problems), security.MaxChainProblems)
			}
		}
	})
}
