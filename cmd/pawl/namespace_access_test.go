package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// newTwinDesk returns a cluster with the namespaces billing and staging, which have a variable with the same name. The group
// payments has a role only in billing, and the user carol only in staging.
func newTwinDesk(t *testing.T) *ssoDesk {
	d := newSSODesk(t, 1)
	d.want(0, "ungrant viewer group:sso/payments")
	for name, grant := range map[string]string{"billing": "developer group:sso/payments", "staging": "admin user:sso/carol"} {
		d.want(0, "namespace create "+name)
		d.want(0, "env put OWNER owner-"+name+" --namespace "+name)
		d.want(0, "grant "+grant+" --namespace "+name)
	}
	return d
}

func TestMembersOfTwinNamespacesSignInWithTheConsoleAndTheCLI(t *testing.T) {
	d := newTwinDesk(t)
	for _, x := range []struct{ user, own, twin string }{
		{"bob", "billing", "staging"}, {"dave", "billing", "staging"}, {"erin", "billing", "staging"}, {"carol", "staging", "billing"},
	} {
		browser := d.browser(0)
		res := servertest.SignIn(t, browser, d.cluster.URL(0)+"/auth/login/sso?return=/queues", x.user)
		res.Body.Close()
		if got := res.Header.Get("Location"); got != "/queues" {
			t.Fatalf("%s: the console's login ended at %s, want /queues", x.user, got)
		}
		for _, name := range []string{x.own, x.twin, "default"} {
			list, err := apistub.NewSettingServiceClient(browser, d.cluster.URL(0)+"/ns/"+name).ListVariables(t.Context(), &apiv1.ListVariablesRequest{})
			if name == x.own && !strings.Contains(fmt.Sprint(list), "owner-"+name) || name != x.own && connect.CodeOf(err) != connect.CodePermissionDenied {
				t.Errorf("%s in %s: got %v, %v; want access only to %s", x.user, name, list, err, x.own)
			}
		}

		if r, _ := d.loginAs(x.user, "login $url --ca-file $ca --no-browser --context "+x.user); r.code != 0 || !strings.Contains(r.out, "namespace   "+x.own) {
			t.Fatalf("%s: got %+v, want a login to %s", x.user, r, x.own)
		}
		d.want(0, "env list", "owner-"+x.own)
		d.want(cli.ExitPermissionDenied, "env list --namespace "+x.twin)
		d.want(cli.ExitPermissionDenied, "env list --namespace default")
	}
	d.want(0, "ungrant admin user:sso/carol --namespace staging --context root")
	if r, _ := d.loginAs("carol", "login"); !strings.Contains(r.errs, "has no role") {
		t.Errorf("got %+v for a person without any role, want a refusal", r)
	}

	d.vars["jwt"] = servertest.JWT(t, d.issuer, `{"sub":"job","aud":"pawl-api","groups":["payments"]}`)
	d.want(cli.ExitPermissionDenied, "env list --context root --token $jwt", "has a role in billing", "/ns/billing")
}

func TestRemovalOfAccessSeesAllNamespaces(t *testing.T) {
	d := newTwinDesk(t)
	d.want(0, "grant list --subject user:sso/carol", "NAMESPACE", "staging")
	d.want(0, "grant list -o json", `"otherBindings"`, "group:sso/payments", "user:sso/carol")
	d.wantWithout("grant list --namespace default -o json", "carol")
	d.want(0, "grant list --subject user:sso/carol --namespace billing", "covers only the namespace billing")
	d.want(0, "provider delete sso --dry-run", "2 bindings")
	d.want(0, "role put reader execution.read")
	d.issue("account create guest")
	d.want(0, "grant reader account:default/guest --namespace billing")
	d.want(0, "role delete reader --dry-run", "1 binding")
	d.want(0, "account get guest", "reader in namespace billing")

	d.want(0, "role put keeper access.manage")
	d.issue("account create keeper --role keeper")
	if r := d.want(0, "grant list --token $token", "covers only the namespace default"); strings.Contains(r.out, "carol") {
		t.Errorf("got %s without cluster.admin, want no binding of another namespace", r.out)
	}

	d.loginAs("carol", "login $url --ca-file $ca --no-browser --context carol")
	d.wantWithout("grant list -o json", "payments")
	for line, code := range map[string]int{"token revoke": cli.ExitNotFound, "token revoke --dry-run": cli.ExitNotFound, "token list": 0} {
		d.want(code, line+" --subject user:sso/carol", "valid in all namespaces", "pawl ungrant")
	}
	staging, err := d.cluster.Dial(pawl.WithToken(savedToken(t, "carol")), pawl.WithNamespace("staging"))
	if err == nil {
		_, err = staging.Access().RevokeToken(t.Context(), &apiv1.RevokeTokenRequest{Subject: "user:sso/carol"})
	}
	if !strings.Contains(fmt.Sprint(err), "valid in all namespaces") {
		t.Errorf("got %v from RevokeToken, want the reason", err)
	}
	d.want(0, "context use root")
	d.want(cli.ExitNotFound, "token revoke --subject account:billing/mailer", "belong to the namespace billing")
	d.wantWithout("token revoke --subject user:sso/carol", "covers only")
	d.want(cli.ExitUnauthenticated, "whoami --context carol")

	d.want(0, "backup create all.pawl")
	d.want(0, "backup restore all.pawl --revoke-tokens --keys $keys --data "+filepath.Join(t.TempDir(), "data"), "2 grants to users, groups or certificates")
}

func TestDoctorAdvisesOfOldWorkersAndExpiringTokens(t *testing.T) {
	d := newSecureDesk(t)
	d.want(0, "namespace create staging")
	d.want(0, "account create mailer --role worker --ttl 72h --namespace staging")
	d.issue("account create shared --role worker")
	d.want(0, "grant worker account:default/shared --namespace staging")
	current, err := d.cluster.Dial(pawl.WithToken(d.vars["token"]))
	if err == nil {
		_, err = current.Tasks().Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "current", Types: []string{"mail"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	const warning = 10 // The exit code is due to the cluster's in-memory data.
	if got := d.want(warning, "doctor", "found 1 warning").out; strings.Contains(got, "PAWL_NAMESPACE") {
		t.Errorf("got %s, want no advice about a current SDK", got)
	}

	// An SDK of 0.5.0 sends no header about namespaces.
	old := d.cluster.HTTPClient(d.vars["token"])
	if _, err := apistub.NewTaskServiceClient(old, d.cluster.URL(0)).Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "old", Types: []string{"mail"}}); err != nil {
		t.Fatal(err)
	}
	findings, advice, _ := strings.Cut(d.want(warning, "doctor -o json").out, `"advice":`)
	for _, text := range []string{`or Conductor): \"old\"",`, "of account:staging/mailer expires"} {
		if strings.Contains(findings, text) || !strings.Contains(advice, text) {
			t.Errorf("got the findings %s and the advice %s, want %s only in the advice", findings, advice, text)
		}
	}
}

func TestResultNeedsTheRightNamespaceWithoutAClusterKey(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create staging")
	d.want(0, "definition apply -n staging "+write(t, "approval.yaml", "{name: approval, tasks: [{name: ok, taskReferenceName: ok, type: HUMAN}]}"))
	d.document("execution start approval -n staging")
	approve := func(prefix string) (string, bool) {
		url := "http://" + d.node + prefix + "/api/tasks/" + d.vars["executionId"] + "/ok/COMPLETED"
		return post(t.Context(), []string{"-H", "Content-Type: application/json", "-d", "{}", url})
	}
	if body, ok := approve(""); ok || !strings.Contains(body, `"status":404`) {
		t.Errorf("got %s without the prefix, want 404", body)
	}
	if body, ok := approve("/ns/staging"); !ok {
		t.Errorf("got %s with the prefix, want a success", body)
	}
	d.until("execution list -n staging", "COMPLETED")
}
