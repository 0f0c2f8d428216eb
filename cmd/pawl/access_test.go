package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// newSecureDesk returns the environment of the key holder of a secure cluster.
func newSecureDesk(t *testing.T) *desk {
	c := sdktest.StartSecure(t, 1)
	t.Setenv("PAWL_ADDR", c.URL(0))
	t.Setenv("PAWL_CA_FILE", c.CAFile())
	t.Setenv("PAWL_TOKEN", c.RootToken())
	t.Setenv("PAWL_CONTEXT_FILE", write(t, "contexts.yaml", ""))
	return &desk{reader{t: t, cluster: c, node: c.Address(0), vars: map[string]string{}}}
}

var tokenOutput = regexp.MustCompile(`^PAWL_TOKEN=(pawl_(\w{16})_(\w{64}))\nCONDUCTOR_AUTH_KEY=(\w+)\nCONDUCTOR_AUTH_SECRET=(\w+)\n$`)

// issue runs a command that prints a token, and saves the token as $token and its id as $id.
func (d *desk) issue(line string) {
	d.t.Helper()
	out := d.want(0, line).out
	m := tokenOutput.FindStringSubmatch(out)
	if m == nil || m[2] != m[4] || m[3] != m[5] {
		d.t.Fatalf("pawl %s: got %q, want only a token and its two halves", line, out)
	}
	d.vars["token"], d.vars["id"] = m[1], m[2]
}

func TestTokenIsRevokedByPrefixOrValue(t *testing.T) {
	d := newSecureDesk(t)
	d.issue("account create mailer --role worker")
	d.want(0, "whoami --token $token", "account:mailer", "$id")
	d.want(0, "token revoke "+d.vars["id"][:5], "revoked token $id of account:mailer")
	d.want(cli.ExitUnauthenticated, "whoami --token $token")

	d.issue("token create mailer")
	if r := d.want(0, "token revoke $token --dry-run -o json", "$id"); strings.Contains(r.out, d.vars["token"]) {
		t.Errorf("got %s, want no secret", r.out)
	}
	d.want(0, "token revoke $token", "$id")

	firstDigits := map[byte]bool{}
	for d.issue("token create mailer"); !firstDigits[d.vars["id"][0]]; d.issue("token create mailer") {
		firstDigits[d.vars["id"][0]] = true
	}
	d.want(cli.ExitUsage, "token revoke "+d.vars["id"][:1], "2 ids start with")
	d.want(0, "whoami --token $token")
}

func TestAccessDryRunIsRefusedAsTheCommandIs(t *testing.T) {
	d := newSecureDesk(t)
	d.document("account create mailer --no-token")
	for code, lines := range map[int][]string{
		cli.ExitNotFound: {"account create a --role nope", "account disable nope", "account delete nope", "token create nope", "token revoke 12", "token revoke --subject mailer",
			"role delete nope", "grant nope mailer", "grant viewer nope", "grant viewer group:nope/a", "ungrant viewer mailer", "audit sink webhook:nope"},
		cli.ExitRefused: {"account create mailer", "account create a/b", "account create a --only x", "account create a --role viewer --only x", "role put admin audit.read",
			"role put r nope", "role delete admin", "grant viewer mailer --only x", "grant viewer nope:x", "audit sink sqs:x"},
		cli.ExitUsage: {"account create a --ttl 0", "account create a --ttl 1h --no-token", "account create a --role worker --only ''", "token create mailer --ttl 101y",
			"token revoke", "token revoke 12 --subject mailer", "token revoke pawl__", "grant viewer", "audit sink"},
	} {
		for _, line := range lines {
			d.want(code, line+" --dry-run")
			d.want(code, line)
		}
	}
	d.want(cli.ExitNotFound, "account get a")
}

func TestExpiringTokenIsReported(t *testing.T) {
	d := newSecureDesk(t)
	d.issue("account create ci --ttl 12h")
	d.issue("account create mailer --ttl 31d")
	if r := d.want(0, "cluster status", "access mode: enforced"); strings.Contains(r.out, "expires") {
		t.Errorf("got %s, want no warning", r.out)
	}
	d.cluster.Advance(48 * time.Hour)
	d.want(0, "cluster status", "warning: token $id of account:mailer expires at")
	d.want(operate.ExitWarnings, "doctor", "token $id of account:mailer", "/docs/access#token-expiry-and-rotation")
	d.want(0, "token list --subject ci", "expired")
	d.want(cli.ExitPermissionDenied, "cluster status --token $token", "cluster.read")
}

func TestAccessValuesComplete(t *testing.T) {
	d := newSecureDesk(t)
	d.issue("account create mailer")
	for line, want := range map[string]string{
		"account delete ''": "mailer", "token create ''": "mailer", "token revoke ''": "$id", "role get w": "worker", "role put r audit": "audit.read",
		"grant w": "worker", "grant worker ''": "account:mailer", "can task": "task.work", "can task.work --as ''": "account:mailer",
		"account create a --role m": "monitor", "audit list --chain w": "work",
	} {
		if got, want := strings.Fields(d.want(0, "__completeNoDesc --timeout 1m "+line).out), d.words(want+" :36"); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}

func TestValidateWarnsWhenDataCanRedirectASecret(t *testing.T) {
	path := write(t, "w.json", `{"name":"w","tasks":[{"name":"h","taskReferenceName":"h","type":"HTTP",
		"inputParameters":{"method":"POST","uri":"${workflow.input.url}","body":"${workflow.secrets.KEY}"}}]}`)
	if r := inProcess(t.Context(), "definition", "validate", path); r.code != 0 || !strings.Contains(r.errs, "tasks[0].inputParameters.uri: the step references a secret") {
		t.Errorf("got %+v, want a valid file with a warning", r)
	}
}

// An operator lacks cluster.read, so the status that the CLI checks before a dry run has no versions.
func TestOperatorCanRehearseAnOperation(t *testing.T) {
	d := newSecureDesk(t)
	d.want(0, "definition apply "+write(t, "waits.yaml", "---\n"+deskFiles["waits.yaml"]))
	d.document("execution start waits")
	d.issue("account create ops --role operator")
	d.want(0, "execution terminate $executionId --dry-run --token $token", "would")
	d.want(0, "execution get $executionId", "RUNNING")
}
