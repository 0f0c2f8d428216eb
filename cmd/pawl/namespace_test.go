package main

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// wantWithout runs a line that must succeed, and whose output must not contain a text.
func (d *desk) wantWithout(line, text string) {
	d.t.Helper()
	if r := d.want(0, line); strings.Contains(r.out+r.errs, text) {
		d.t.Errorf("pawl %s: got\n%s%swant no %q in it", line, r.out, r.errs, text)
	}
}

func TestNamespacesAreCreatedUpdatedAndDeleted(t *testing.T) {
	d := newDesk(t)
	t.Setenv("PAWL_NAMESPACE", "billing") // The variable may name a namespace that does not exist yet.
	d.want(cli.ExitRefused, "queue list -o json", "no_namespace", `"pawl namespace list"`)
	d.want(0, "namespace create billing --max-open 1 --dry-run", "would create namespace billing with a quota of 1 open execution")
	d.want(0, "namespace create billing --max-open 1 --description Invoices --allow-addresses 10.2.0.0/16", "created namespace billing")
	d.want(cli.ExitRefused, "namespace create billing --dry-run", "already_exists")
	d.want(0, "definition apply waits.yaml")
	d.document("execution start waits")
	d.want(0, "execution record $executionId", "$executionId")
	d.want(cli.ExitRefused, "execution start waits", "exhausted")
	d.want(0, "namespace list", "1 (100% used)", "10.2.0.0/16", "Invoices")

	d.want(cli.ExitUsage, "namespace update billing", "nothing to change")
	d.want(0, "namespace update billing --max-open 4")
	d.want(0, "namespace list", "4 (25% used)", "10.2.0.0/16", "Invoices")
	d.want(0, "namespace update billing --allow-addresses= --description=")
	d.wantWithout("namespace list", "10.2.0.0/16")
	d.want(0, "__complete queue list -n b", "billing")
	d.want(0, "__complete namespace delete b", "billing")

	d.want(cli.ExitRefused, "namespace delete billing --dry-run", "conflict")
	d.want(0, "execution terminate $executionId")
	d.want(0, "execution delete $executionId")
	d.want(0, "definition delete waits --version 1")
	d.want(0, "namespace delete billing", "deleted namespace billing")
	d.want(cli.ExitNotFound, "namespace delete billing")
}

func TestNamespaceHasThePrecedenceOfTheAddress(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create saved")
	d.want(0, "context set here $node --namespace saved", "NAMESPACE", "saved")
	d.want(0, "context use here")
	d.want(0, "definition list", "waits") // PAWL_ADDR overrides the whole context.
	os.Unsetenv("PAWL_ADDR")
	d.wantWithout("definition list", "waits")
	d.want(0, "context show", "namespace saved, from the context here")

	t.Setenv("PAWL_NAMESPACE", "default")
	d.want(0, "definition list", "waits")
	d.wantWithout("definition list --context here", "waits")
	d.want(0, "definition list --context here -n default", "waits")
	d.want(cli.ExitUsage, "definition list --namespace=", "is empty")
	d.want(cli.ExitUsage, "definition list -n Saved", "is not a namespace name")
	d.wantWithout("context set here $node --namespace=", "saved")
}

func TestSuggestionsKeepTheNamespace(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create billing")
	d.want(0, "definition apply waits.yaml -n billing")
	d.want(0, "execution start waits -n billing -o json", "pawl execution why --namespace billing ")
	d.want(0, "secret put KEY k -n billing")
	d.want(0, "handler webhook put webhook.yaml -n billing", "/ns/billing/webhooks/hub")
	d.want(0, "top -n billing", "namespace billing")
}

func TestWarningsKeepTheContextAndTheVariable(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create billing")
	d.want(0, "context set other $node --namespace billing")
	d.want(cli.ExitNotFound, "build promote shop/v1 --context other", "`pawl --context other --namespace billing build list`")
	t.Setenv("PAWL_NAMESPACE", "billing")
	d.want(0, "definition apply waits.yaml")
	d.want(0, "execution start waits -o json", "pawl execution why --namespace billing ")
	os.Unsetenv("PAWL_NAMESPACE")
	os.Unsetenv("PAWL_ADDR")
	t.Setenv("PAWL_CONTEXT", "other")
	d.want(0, "definition apply waits.yaml --dry-run -o json", "pawl definition apply --output=json --context other --namespace billing ")
}

func TestSuggestionsNameTheNamespaceOfTheAccount(t *testing.T) {
	d := newSecureDesk(t)
	d.want(0, "namespace create billing")
	d.want(0, "queue pause * --dry-run -o json", "--namespace default '*'")
	d.issue("account create deployer --role developer -n billing")
	t.Setenv("PAWL_TOKEN", d.vars["token"])
	d.want(0, "queue pause * --dry-run -o json", "--namespace billing '*'")
}

func TestServerThatIgnoresNamespacesIsRefused(t *testing.T) {
	d := newDesk(t)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: d.node})
	old := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Pawl-Namespace")
		if strings.Contains(r.URL.Path, "NamespaceService") || strings.HasSuffix(r.URL.Path, "/Features") {
			r.URL.Path = "/unknown"
		}
		proxy.ServeHTTP(w, r)
	}))
	old.Config.Protocols = new(http.Protocols)
	old.Config.Protocols.SetHTTP1(true)
	old.Config.Protocols.SetUnencryptedHTTP2(true)
	old.Start()
	defer old.Close()
	t.Setenv("PAWL_ADDR", old.URL)
	t.Setenv("PAWL_DISCOVERY", "false")

	const refusal = "does not support namespaces"
	d.want(cli.ExitRefused, "execution start waits -n billing", refusal)
	d.want(cli.ExitRefused, "namespace list", refusal)
	d.want(operate.ExitBroken, "doctor -n billing", refusal)
	d.wantWithout("execution list -n default", "waits")
	var out strings.Builder
	runBridge(t, strings.NewReader(`{"jsonrpc":"2.0","id":1,"method":"tools/list"}`), &out, "-n", "billing")
	if !strings.Contains(out.String(), refusal) {
		t.Errorf("mcp: got %s, want a refusal", out.String())
	}
}

func TestAdministratorOfOneNamespaceManagesItsAccess(t *testing.T) {
	d := newSecureDesk(t)
	d.vars["url"], d.vars["root"] = d.cluster.URL(0), d.cluster.RootToken()
	d.want(0, "namespace create billing")
	d.issue("account create auditor --role admin -n billing")
	t.Setenv("PAWL_TOKEN", d.vars["token"])
	d.want(0, "whoami", "account:billing/auditor", "namespace   billing")
	d.want(0, "can execution.start")
	d.want(cli.ExitFailed, "can cluster.read")
	d.want(cli.ExitPermissionDenied, "definition list -n default")
	d.want(cli.ExitPermissionDenied, "namespace create more")
	d.wantWithout("namespace list", "default")
	d.issue("account create mailer --role worker")
	d.want(0, "grant viewer mailer --dry-run")
	d.want(0, "grant viewer mailer -n billing", "has the role viewer in namespace billing")
	d.want(0, "account get mailer", "viewer")
	d.want(0, "can execution.read --as mailer")
	d.want(0, "token list --subject mailer", "$id")
	d.want(0, "token revoke $id")
	d.want(0, "doctor", "namespace billing", "the nodes were not checked")
	d.want(0, "audit list", "NAMESPACE", "billing")
	d.want(cli.ExitPermissionDenied, "audit verify", "cluster.admin")

	// An account of the default namespace logs in to the only namespace in which it has a role.
	t.Setenv("PAWL_TOKEN", d.vars["root"])
	d.issue("account create guest")
	d.want(0, "grant viewer account:default/guest -n billing --dry-run")
	d.want(0, "grant viewer account:default/guest -n billing")
	d.want(0, "whoami --token $token", "pass --namespace with one of: billing")
	if r := runPawl(t, nil, d.vars["token"], "login", d.vars["url"], "--with-token", "--context", "guest"); !strings.Contains(r.out, "namespace   billing") {
		t.Errorf("login: got %+v, want the namespace billing", r)
	}
	d.want(0, "definition list --context guest")
}

func TestAuditVerifyDoesNotMistakeOtherNamespacesForTampering(t *testing.T) {
	d := newSecureDesk(t)
	d.want(0, "role put auditor audit.read")
	d.issue("account create auditor --role auditor")
	d.want(0, "audit verify --token $token", "intact")
	d.wantWithout("audit list", "NAMESPACE")
	d.want(0, "namespace create billing")
	d.want(0, "account create mailer -n billing")
	if r := d.want(cli.ExitPermissionDenied, "audit verify --token $token", "cluster.admin"); strings.Contains(r.errs, "missing") {
		t.Errorf("got %s, want no report of missing records", r.errs)
	}
	d.want(0, "audit verify -n billing", "intact")
}

func TestDoctorChecksOneNamespaceAndItsQuota(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create billing --max-open 10")
	d.want(0, "definition apply waits.yaml -n billing")
	for range 9 {
		d.want(0, "execution start waits -n billing")
	}
	d.want(0, "queue pause '*' -n billing")
	if r := inProcess(t.Context(), "doctor"); !strings.Contains(r.out, "the cluster also has billing") || strings.Contains(r.out, "pause") || strings.Contains(r.out, "quota") {
		t.Errorf("got %s, want only the name of the other namespace", r.out)
	}
	d.want(operate.ExitWarnings, "doctor -n billing", "9 open executions", "pawl --namespace billing queue resume")
	d.want(0, "execution start waits -n billing")
	d.want(operate.ExitBroken, "doctor -n billing -o json", "new starts are refused", `"namespace":"billing"`)
	d.want(operate.ExitBroken, "doctor -n biling", "namespace biling does not exist")
}

func TestPausedRestoreListsTheCommandsForEachNamespace(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create billing")
	d.want(0, "backup create b.pawl -n billing")
	d.want(0, "backup restore b.pawl --data restored --paused", "pawl queue resume '*' --namespace default", "pawl queue resume '*' --namespace billing")
}

func TestExportDirectoryBelongsToOneNamespace(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create billing")
	d.want(0, "retention memory 1s")
	d.want(0, "definition apply waits.yaml -n billing")
	d.document("execution start waits -n billing")
	d.want(0, "execution terminate $executionId -n billing")
	d.until("execution export out -n billing", "1 execution")
	d.want(cli.ExitUsage, "execution export out", "contains executions of namespace billing")
	d.want(0, "execution export out -n billing")
}

func TestDevCreatesTheSelectedNamespaceAndSandboxIgnoresIt(t *testing.T) {
	seed.SkipIfShort(t)
	t.Chdir(t.TempDir())
	t.Setenv("PAWL_NAMESPACE", "mine")
	dev, _ := startDev(t, "--nodes", "1", "--secure", "--example", "-n", "ours", "--", "sh", "-c",
		`{ echo "$CONDUCTOR_SERVER_URL"; "$0" whoami; "$0" definition list; } >partial && mv partial seen; exec sleep 300`, program(t))
	var seen []byte
	testwait.Until(t, "the command has run", func() bool { seen, _ = os.ReadFile("seen"); return len(seen) > 0 })
	dev.end(t)
	for _, want := range []string{"/ns/ours/api", "namespace   ours", "example_"} {
		if !strings.Contains(string(seen), want) {
			t.Errorf("got %s, want %q in it", seen, want)
		}
	}
	if strings.Contains(dev.errs.String(), "PAWL_NAMESPACE") {
		t.Errorf("got %s, want no warning about the variable", dev.errs.String())
	}
	if r := runPawl(t, nil, "", "sandbox", "--nodes", "1", "--", program(t), "queue", "list"); r.code != 0 {
		t.Errorf("sandbox: got %+v, want success in the default namespace", r)
	}
}

func TestCommandsThatSeemGlobalNameTheirNamespace(t *testing.T) {
	d := newDesk(t)
	wantNote := func(line string, want bool) {
		t.Helper()
		if got := d.want(0, line).errs; strings.Contains(got, "covers only the namespace default") != want {
			t.Errorf("%s: got %q, want a note = %t", line, got, want)
		}
	}
	wantNote("retention set --age 1y", false)
	d.want(0, "namespace create billing")
	for _, line := range []string{"retention set --age 1y", "queue resume '*'", "execution export " + t.TempDir()} {
		wantNote(line, true)
		wantNote(line+" --namespace default", false)
	}
}
