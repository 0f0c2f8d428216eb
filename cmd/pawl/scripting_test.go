package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// inProcess runs a command in this process, and captures stdout and stderr separately.
func inProcess(ctx context.Context, args ...string) (r ran) {
	var out, errs bytes.Buffer
	cmd := newRoot()
	cmd.SetIn(strings.NewReader(""))
	cmd.SetOut(&cli.Screen{To: &out})
	cmd.SetErr(&cli.Screen{To: &errs})
	cmd.SetArgs(args)
	if err := cmd.ExecuteContext(ctx); err != nil {
		r.code = fail(cmd, err, args)
	}
	r.out, r.errs = out.String(), errs.String()
	return r
}

// desk is a user's environment: a cluster, a directory of documents and a context file.
type desk struct{ reader }

var deskFiles = map[string]string{
	"order.yaml":    "{name: order, version: 1, tasks: [{name: charge, taskReferenceName: pay}]}",
	"charge.yaml":   "{name: charge, retryCount: 0}",
	"parent.yaml":   "{name: parent, tasks: [{name: s, taskReferenceName: below, type: SUB_WORKFLOW, subWorkflowParam: {name: order}}]}",
	"waits.yaml":    "{name: waits, tasks: [{name: a, taskReferenceName: a, type: WAIT}, {name: b, taskReferenceName: b, type: WAIT}, {name: c, taskReferenceName: c, type: WAIT}, {name: d, taskReferenceName: d, type: WAIT}]}",
	"asks.yaml":     "{name: asks, tasks: [{name: h, taskReferenceName: h, type: HUMAN, inputParameters: {__humanTaskDefinition: {assignments: [{}, {assignee: {user: bob}}]}}}]}",
	"mocks.yaml":    "{pay: {ok: true}}",
	"schedule.yaml": "{name: yearly, cronExpression: 0 0 0 1 1 *, startWorkflowRequest: {name: waits}}",
	"schema.yaml":   "{name: any, version: 1, type: JSON, data: {type: object}}",
	"handler.yaml":  "{name: web, event: 'shop:orders', active: true, actions: [{action: start_workflow, start_workflow: {name: waits}}]}",
	"webhook.yaml":  "{name: hub, verifier: header, header: X-Key, secret: KEY}",
	"hook.yaml":     "{name: hook, type: webhook, configuration: {url: 'http://NODE/livez'}}",
	"policy.yaml":   "{policy: tenants, taskTypes: [charge], key: '${workflow.input.tenant}', concurrency: 5}",
	"listener.yaml": "{name: audit, sink: 'webhook:hook'}",
}

func newDesk(t *testing.T) *desk {
	c := sdktest.Start(t, 1)
	d := &desk{reader{t: t, cluster: c, node: c.Address(0), vars: map[string]string{"node": c.Address(0)}}}
	t.Chdir(t.TempDir())
	t.Setenv("PAWL_ADDR", d.node)
	t.Setenv("PAWL_CONTEXT_FILE", "contexts.yaml")
	for name, text := range deskFiles {
		if err := os.WriteFile(name, []byte("---\n"+strings.ReplaceAll(text, "NODE", d.node)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	d.want(0, "definition apply order.yaml charge.yaml parent.yaml waits.yaml")
	return d
}

// want runs a line, and checks its exit code and that its output contains the texts.
func (d *desk) want(code int, line string, texts ...string) ran {
	d.t.Helper()
	r := inProcess(d.t.Context(), d.words(line)...)
	if r.code != code {
		d.t.Fatalf("pawl %s: exit code %d, want %d\n%s%s", line, r.code, code, r.out, r.errs)
	}
	for _, text := range texts {
		if text = os.Expand(text, func(name string) string { return d.vars[name] }); !strings.Contains(r.out+r.errs, text) {
			d.t.Errorf("pawl %s: got\n%s%swant %q in it", line, r.out, r.errs, text)
		}
	}
	return r
}

var firstValue = regexp.MustCompile(`"(executionId|taskId|lease)":"([^"]+)"`)

// document checks that a line prints one JSON document whose hints are valid commands. It saves the
// document's ids as $executionId, $taskId and $lease.
func (d *desk) document(line string) {
	d.t.Helper()
	out := d.want(0, line+" -o json").out
	if !json.Valid([]byte(out)) {
		d.t.Errorf("pawl %s: got %q, want one JSON document", line, out)
	}
	for _, m := range slices.Backward(firstValue.FindAllStringSubmatch(out, -1)) {
		d.vars[m[1]] = m[2]
	}
	var answer struct{ NextCommands []string }
	_ = json.Unmarshal([]byte(out), &answer) // a list has no such fields
	for _, next := range answer.NextCommands {
		c, args, err := newRoot().Find(d.words(strings.ReplaceAll(next, "='", " '"))[1:])
		c.InitDefaultHelpFlag()
		if err = errors.Join(err, c.ParseFlags(args), c.ValidateArgs(c.Flags().Args())); err != nil {
			d.t.Errorf("pawl %s suggests %s: %v", line, next, err)
		}
	}
}

// dryRun checks that a dry run adds no log entry and changes no file. It retries, because the cluster may
// still be processing the previous command. A real change would add an entry in every attempt.
func (d *desk) dryRun(line string) {
	d.t.Helper()
	applied := func() string { return field(d.t, d.want(0, "cluster status -o json").out, "applied") }
	files := func() string {
		names, _ := filepath.Glob("*")
		contexts, _ := os.ReadFile("contexts.yaml")
		return fmt.Sprint(names, string(contexts))
	}
	had := files()
	for range 20 {
		before := applied()
		if d.document(line + " --dry-run"); applied() == before && files() == had {
			return
		}
	}
	d.t.Errorf("pawl %s --dry-run changes something", line)
}

// tourOfCommands lists every command, in an order in which all succeed. A ! marks the commands that make a
// change, and therefore need a dry run.
const tourOfCommands = `version
!new python project
!init keys; keys list --keys keys; !keys add --keys keys; !keys promote --keys keys; !keys retire --keys keys
!namespace create team; !namespace update team --max-open 5; namespace list; !namespace delete team
!context set here $node; !context use here; context list; context show; !context delete here
definition validate order.yaml; definition test order.yaml --mocks mocks.yaml; !definition apply order.yaml; definition get order; definition list
!execution start waits --key k; execution get --key k; execution history $executionId; execution list; execution why $executionId
!execution message $executionId; !execution signal $executionId --ref a
!execution pause --query def=waits; !execution resume --query def=waits; !execution decide --query def=waits
!execution skip --query def=waits --ref d; !execution jump --query def=waits --ref c; !execution upgrade --query def=waits
!execution set-variables --query def=waits --input '{"a":1}'; !execution reset-callbacks --query def=waits
!execution retry-now --query def=waits
!execution terminate --query def=waits; !execution delete --query def=waits; execution export exported
!execution start order; queue list; worker list; top; !queue pause charge; !queue resume charge
!task poll --type charge; task get $taskId; task logs $taskId; task list; !task fail $taskId --lease $lease; !execution retry --query def=order
!task poll --type charge; !task complete $taskId --lease $lease; !execution restart --query def=order
!task update --execution $executionId --ref pay --status failed; !execution rerun --query def=order
task parked list; !task parked resume --step charge; !task parked fail --step charge; !task parked complete --step charge --result {}
!definition apply asks.yaml; !execution start asks; human list
!human assign $executionId ann --ref h; !human escalate $executionId --ref h; execution trace $executionId
!definition apply policy.yaml; policy list; policy get tenants; policy keys tenants; !policy set tenants --key a --concurrency 9; policy history tenants
!policy open tenants --key a --for 1h; !policy close tenants; !policy rollback tenants --to 1; !policy delete tenants
definition history charge --task-type; !definition rollback charge --task-type --to 1
!schedule put schedule.yaml; schedule get yearly; schedule list; schedule next yearly; !schedule run yearly; schedule runs yearly
!schedule pause yearly; !schedule resume yearly; !schedule delete yearly
!schema put schema.yaml; !schema put schema.yaml --new-version; schema get any; schema list; schema check any mocks.yaml
!schema delete any --version 2; !schema delete any
!secret put KEY k; secret list; !env put HOST h; env list; !env delete HOST
!handler put handler.yaml; handler get web; handler list; !handler publish shop:orders {}; handler events; !handler delete web
!handler webhook put webhook.yaml; handler webhook list; !handler webhook delete hub; !secret delete KEY
!integration put hook.yaml; integration get hook; integration list; integration check hook
!listener put listener.yaml; listener get audit; listener list; !listener drop webhook:hook; !listener delete audit; !integration delete hook
!retention set --age 9d; retention list; !retention remove; !retention memory 1m; !retention erase
cluster status; cluster members; !cluster token; !cluster promote $node; !cluster transfer $node; !cluster accept-loss; !cluster resize 1; ready
backup create b.pawl; backup verify b.pawl; !backup restore b.pawl --data restored; backup create $place; backup list $place; backup verify $place; !backup refill $place
!import conductor --from http://$node/api --yes; !chaos clean
!definition delete waits --version 1; !definition delete charge --task-type`

// tourOfAccessCommands continues tourOfCommands with the commands that need a cluster key.
const tourOfAccessCommands = `whoami; access status; access report; !access open; !access enforce
!account create mailer --role worker --only email; account list; account get mailer; !account disable mailer; !account enable mailer
!token create mailer --ttl never; token list; !token revoke --subject mailer
!role put auditor audit.read; role list; role get auditor; !grant auditor mailer; grant list; can audit.read --as mailer
!ungrant auditor mailer; !role delete auditor; !account delete mailer
!provider put $provider; provider get sso; provider list; !provider delete sso
!login $url --keys $keys --context tour; !logout --context tour
audit list; audit verify; audit status; !audit sink --remove`

// besideTheTour maps each command that tourOfCommands omits to the reason.
var besideTheTour = map[string]string{
	"build drain": "TestBuildDrain",
	"build list":  "TestBuilds", "build promote": "TestBuilds", "build wait": "TestBuilds", "build delete": "TestBuilds",
	"entity call": "TestEntities", "entity get": "TestEntities", "entity list": "TestEntities", "entity set": "TestEntities", "entity delete": "TestEntities",
	"build wake": "TestServerlessMistakesNameTheNextCommand",
	"server":     "prints its log alone", "sandbox": "prints what its command does", "execution watch": "is a stream",
	"execution stream": "TestStreamPrintsChunks", "execution cancel": "TestCommandsForFunctions", "execution record": "TestRecordingsAndRerunsWithAResult",
	"execution resolve":    "TestRetryListsTheCallsThatResolveDecides",
	"execution request":    "TestCommandsForRequestsAndCallbacks",
	"execution compensate": "TestCommandsAndRoutesForSagas", "definition triggers": "TestTriggersCanBeListedAndReset",
	"dev": "startDev", "demo": "TestDemoLosesNothingWhileLeadersAreKilled", "doctor": "TestDoctorSaysWhatToMend",
	"chaos run": "TestChaosBreaksACutAndAKilledNodeAndReports", "chaos check": "TestChaosBreaksACutAndAKilledNodeAndReports",
	"doctor bundle": "TestBundleHasDiagnosticsButNoPayloadsOrSecrets",
	"bench":         "TestBenchTakesItsFigures", "chaos doctor": "takes minutes",
	"mcp":            "TestMCPBridgeMovesToTheNextNode",
	"worker run":     "TestWorkerSaysWhatItServesAndWhatFailed",
	"cluster demote": "TestCommandsForNodes", "cluster remove": "TestCommandsForNodes",
	"node rebuild": "TestCommandsForNodes", "node recover": "TestCommandsForNodes",
}

// eachCommand visits a command and all subcommands that its help lists.
func eachCommand(c *cobra.Command, visit func(*cobra.Command)) {
	visit(c)
	for _, child := range c.Commands() {
		if child.IsAvailableCommand() {
			eachCommand(child, visit)
		}
	}
}

func TestEveryCommandPrintsOneDocumentAndChangesHaveADryRun(t *testing.T) {
	seed.SkipIfShort(t)
	d, root, seen := newDesk(t), newRoot(), map[*cobra.Command]bool{}
	d.vars["place"] = t.TempDir()
	t.Setenv("TMPDIR", t.TempDir()) // the directory that chaos clean searches
	tour := func(d *desk, lines string) {
		for _, line := range regexp.MustCompile("; |\n").Split(lines, -1) {
			line, changes := strings.CutPrefix(line, "!")
			c, _, _ := root.Find(d.words(line))
			if seen[c] = true; changes || c.Flag("dry-run") != nil {
				d.dryRun(line)
			}
			d.document(line)
		}
	}
	tour(d, tourOfCommands)
	t.Run("secure", func(t *testing.T) {
		d := newSecureDesk(t)
		d.vars["url"], d.vars["keys"] = d.cluster.URL(0), d.cluster.KeyDirectory()
		d.vars["provider"] = write(t, "sso.yaml", "name: sso\nclient_id: pawl\nissuer: "+d.cluster.URL(0))
		tour(d, tourOfAccessCommands)
	})
	eachCommand(root, func(c *cobra.Command) {
		if c.HasAvailableSubCommands() && besideTheTour[cli.PathOf(c)] == "" {
			d.document(strings.TrimPrefix(c.CommandPath(), "pawl"))
		} else if !seen[c] && besideTheTour[cli.PathOf(c)] == "" {
			t.Errorf("%s is neither in tourOfCommands nor in besideTheTour", c.CommandPath())
		}
	})
}

func TestCommandsForNodes(t *testing.T) {
	f, ctx := startFleet(t, 3)
	n := f.Nodes[2]
	d := &desk{reader{t: t, vars: map[string]string{"node": n.Peer, "data": n.Dir}}}
	t.Setenv("PAWL_ADDR", strings.Join(f.Addresses(), ","))
	for _, verb := range []string{"demote", "remove"} {
		r := ran{code: cli.ExitRefused}
		for r.code == cli.ExitRefused && ctx.Err() == nil { // until the nodes have contacted each other
			r = inProcess(ctx, "cluster", verb, n.Peer, "--dry-run", "-o", "json")
		}
		if !json.Valid([]byte(r.out)) {
			t.Errorf("%s: got %+v, want one JSON document", verb, r)
		}
	}
	d.want(cli.ExitFailed, "node rebuild --data $data --dry-run", "stop the node first")
	f.Stop()
	d.document("node recover --data $data")
	before, _ := filepath.Glob(n.Dir + "/*")
	d.want(0, "node rebuild --data $data --dry-run", "would move", "rejoins the cluster")
	if after, _ := filepath.Glob(n.Dir + "/*"); !slices.Equal(after, before) {
		t.Errorf("the dry run has left %v, want %v", after, before)
	}
	d.document("node rebuild --data $data")
}

func TestDryRunIsRefusedAsTheCommandIs(t *testing.T) {
	d := newDesk(t)
	d.document("execution start order --key k")
	d.document("task poll --type charge")
	for code, lines := range map[int][]string{
		cli.ExitNotFound: {"execution start nope", "queue pause nope", "schedule delete nope", "schedule run nope", "secret delete nope", "env delete nope",
			"handler delete nope", "handler webhook delete nope", "listener delete nope", "integration delete nope", "schema delete nope",
			"definition delete order --version 2", "definition delete nope --task-type", "policy delete nope", "policy open nope", "policy close nope --key a",
			"policy set nope --concurrency 1", "policy rollback nope --to 1", "definition rollback charge --task-type --to 2", "context use nope",
			"task update --execution $executionId --ref nope --status FAILED"},
		cli.ExitRefused: {"execution start order --key k", "execution start order --input [1]", "execution start order --priority 100",
			"execution signal $executionId", "execution signal xyz", "execution message $executionId --body [1]", "task complete $taskId --lease 1", "task update $taskId",
			"task update --execution $executionId --status FAILED", "schedule put mocks.yaml", "listener put mocks.yaml", "handler put mocks.yaml",
			"handler webhook put mocks.yaml", "schema put mocks.yaml", "integration put mocks.yaml", "env put '' v", "handler publish e {", "cluster transfer banana"},
		cli.ExitUsage: {"definition delete order", "context set a nowhere", "context set default $node", "context delete default"},
	} {
		for _, line := range lines {
			d.want(code, line+" --dry-run")
			d.want(code, line)
		}
	}
	d.want(0, "execution start order --key k --on-conflict return_existing --dry-run", "start nothing", "$executionId")
	if r := d.want(0, "secret put KEY s3cret --dry-run -o json", "register secret KEY"); strings.Contains(r.out, "s3cret") {
		t.Errorf("got %s, want no value of a secret", r.out)
	}
}

func TestPayloadsAreObjectsBesideTheirTexts(t *testing.T) {
	const payload = `{"z":12345678901234567890123,"a":1.10,"input":"{}","t":"<ö>"}`
	d := newDesk(t)
	d.document("execution start order --input '" + payload + "'")
	d.document("task update --execution $executionId --ref pay --status COMPLETED --result '" + payload + "'")
	var got struct {
		Execution struct {
			Input       string
			InputObject json.RawMessage
		}
		Tasks []struct{ OutputObject json.RawMessage }
	}
	out := d.want(0, "execution get $executionId --tasks -o json").out
	if err := json.Unmarshal([]byte(out), &got); err != nil || got.Execution.Input != payload ||
		string(got.Execution.InputObject) != payload || string(got.Tasks[0].OutputObject) != payload {
		t.Errorf("got %s, %v; want %s as a text and as objects", out, err, payload)
	}
	if out := d.want(0, "execution list -o json", `"input":""`).out; strings.Contains(out, "inputObject") {
		t.Errorf("got %s, want no object where a list has no payload", out)
	}
	d.want(0, "task get $taskId", "output      "+payload)
	d.want(0, "execution history $executionId", payload)
}

func TestAnswersAndErrorsNameTheNextCommand(t *testing.T) {
	d := newDesk(t)
	t.Setenv("PAWL_OUTPUT", "json")
	d.document("execution start waits --key k")
	d.want(0, "execution why $executionId --address $node", `["pawl execution signal --ref a --address $node $executionId"]`)
	d.want(cli.ExitRefused, "execution start waits --key k", `["pawl execution get $executionId"]`)
	d.want(cli.ExitRefused, "execution signal $executionId --ref c", `["pawl execution why $executionId"]`)
	d.want(0, "execution pause $executionId", `["pawl execution resume $executionId"]`)
	d.want(0, "env put --dry-run -- A '-a; b'", `["pawl env put -- A '-a; b'"]`)
	d.want(cli.ExitNotFound, "execution start nope", `["pawl definition list"]`)
	d.want(cli.ExitNotFound, "schedule get nope", `["pawl schedule list"]`)
	d.want(cli.ExitUsage, "task get", `["pawl task get --help"]`)
	if r := d.want(0, "execution start waits -o table"); r.errs != "" {
		t.Errorf("got %q, want no hint where there is no terminal", r.errs)
	}
}

func TestBackupOnStandardOutputIsWhole(t *testing.T) {
	d := newDesk(t)
	d.want(0, "backup verify "+write(t, "b.pawl", d.want(0, "backup create -").out))
}
