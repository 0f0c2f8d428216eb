package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// recorded is what a Conductor server has, in the shapes in which the open and the commercial
// one answer and Pawl does not.
var recorded = map[string]string{
	// The open server writes all members, with the task type inside of a step.
	"/api/metadata/workflow": `[
 {"createTime":1700000000000,"updateTime":0,"createdBy":"","name":"ship","description":"","version":1,"accessPolicy":{},
  "tasks":[{"name":"pack","taskReferenceName":"p","inputParameters":{},"type":"SIMPLE","decisionCases":{},"defaultCase":[],"forkTasks":[],
   "startDelay":0,"joinOn":[],"optional":false,"defaultExclusiveJoinTask":[],"asyncComplete":false,"loopOver":[],"onStateChange":{},"permissive":false,
   "taskDefinition":{"createTime":1700000000000,"name":"pack","retryCount":1,"inputKeys":[],"outputKeys":[],"timeoutPolicy":"TIME_OUT_WF","retryLogic":"FIXED",
    "retryDelaySeconds":60,"responseTimeoutSeconds":3600,"inputTemplate":{},"rateLimitPerFrequency":0,"rateLimitFrequencyInSeconds":1,"backoffScaleFactor":1,"enforceSchema":false}}],
  "inputParameters":[],"outputParameters":{},"schemaVersion":2,"restartable":true,"workflowStatusListenerEnabled":false,"ownerEmail":"a@example.com",
  "timeoutPolicy":"ALERT_ONLY","timeoutSeconds":0,"variables":{},"inputTemplate":{},"enforceSchema":true,"metadata":{},"maskedFields":[]},
 {"name":"ship","version":3,"schemaVersion":2,"tags":[{"key":"team","value":"a"}],"overwriteTags":false,"rateLimitConfig":{"rateLimitKey":"a","concurrentExecLimit":2},
  "tasks":[{"name":"call","taskReferenceName":"c","type":"HTTP","inputParameters":{"key":"Bearer ${workflow.secrets.SHIP-KEY}","in":"${workflow.env.REGION.name}"}}]},
 {"name":"old","version":1,"schemaVersion":1,"tasks":[{"name":"t","taskReferenceName":"t","type":"SIMPLE"}]}]`,
	"/api/metadata/taskdefs": `[
 {"createTime":1700000000000,"name":"call","retryCount":0,"inputTemplate":{"uri":"https://example.com"},"runtimeMetadata":[],"totalTimeoutSeconds":0,"rateLimitPerFrequency":5,"rateLimitFrequencyInSeconds":60},
 {"name":"slow","timeoutSeconds":60,"responseTimeoutSeconds":3600}]`,
	// The commercial server writes a schedule with both forms of its times.
	"/api/scheduler/schedules": `[
 {"createTime":1700000000000,"updatedTime":1700000000000,"createdBy":"USER:a@example.com","updatedBy":"USER:a@example.com","name":"hourly",
  "cronExpression":"0 0 * ? * *","runCatchupScheduleInstances":false,"paused":false,"zoneId":"UTC","cronSchedules":null,"tags":[],"nextRunTime":1700003600000,
  "startWorkflowRequest":{"name":"ship","version":1,"correlationId":"","input":{"<a>":1},"taskToDomain":{},"priority":0,"workflowDef":null,"idempotencyStrategy":null}},
 {"name":"asleep","cronExpression":"0 0 * ? * *","paused":true,"pausedReason":"summer","startWorkflowRequest":{"name":"ship","priority":7}}]`,
	"/api/event": `[
 {"name":"on_order","event":"kafka:shop:orders","active":true,"evaluatorType":"javascript","condition":"","createdBy":"","tags":[],
  "actions":[{"action":"start_workflow","start_workflow":{"name":"ship","version":null,"input":{"id":"${id}"},"taskToDomain":{}},
   "complete_task":null,"fail_task":null,"expandInlineJSON":false}]},
 {"name":"on_queue","event":"sqs:returns","active":false,"actions":[{"action":"fail_task","fail_task":{"workflowId":"${w}","taskRefName":"p"}}]}]`,
}

// playback answers as recorded, to those who have exchanged the access key for a token.
func playback(t *testing.T, answers map[string]string) string {
	t.Helper()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, known := answers[r.URL.Path]
		switch {
		case r.URL.Path == "/api/token":
			var key struct{ KeyID, KeySecret string }
			if err := json.NewDecoder(r.Body).Decode(&key); err != nil || key.KeyID != "key" || key.KeySecret != "secret" {
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			fmt.Fprint(w, `{"token":"token of key"}`)
		case r.Header.Get("X-Authorization") != "token of key" || r.Header.Get("X-Tenant") != "a":
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"error":"INVALID_TOKEN","message":"who is that?"}`)
		case !known:
			w.WriteHeader(http.StatusNotFound)
		case strings.HasPrefix(body, "http"):
			http.Redirect(w, r, body, http.StatusFound)
		default:
			fmt.Fprint(w, body)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// plan is what is printed of an import, as lines of kind, name, version, plan and note.
func planOf(t *testing.T, r ran) (lines string, p registry.ImportPlan) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.out), &p); err != nil {
		t.Fatalf("%v: %s%s", err, r.out, r.errs)
	}
	for _, s := range p.Documents {
		lines += fmt.Sprintf("%s %s %d %s %s\n", s.Kind, s.Name, s.Version, s.Plan, s.Note)
	}
	return lines, p
}

func TestImportTakesWhatConductorServersAnswer(t *testing.T) {
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ","), "PAWL_OUTPUT=json", "CONDUCTOR_AUTH_KEY=key", "CONDUCTOR_AUTH_SECRET=secret",
		"CONDUCTOR_SERVER_URL=" + playback(t, recorded)}}
	command := func(more ...string) []string {
		return append([]string{"import", "conductor", "--header", "X-Tenant: a"}, more...)
	}
	want := `TASK_TYPE call 0 new its limit is enforced here: 5 tasks in 60 s
TASK_TYPE slow 0 refused 
WORKFLOW ship 1 new 
WORKFLOW ship 3 new its limit is enforced here: 2 at a time
WORKFLOW old 1 refused 
EVENT_HANDLER on_order 0 new requires the integration shop
EVENT_HANDLER on_queue 0 new receives only events from pawl handler publish, because Pawl has no connector for sqs
SCHEDULE hourly 0 new will be imported paused
SCHEDULE asleep 0 new is also paused on the source server; its priority is enforced here
`
	for _, more := range [][]string{nil, {"--yes"}} { // a plan changes nothing
		got, p := planOf(t, s.want(cli.ExitFailed, command(more...)...))
		if got != want || len(p.Absent) != 1 || p.Absent[0] != "schemas" || p.Registered != 7*len(more) {
			t.Fatalf("got %s%+v, want %s", got, p, want)
		}
		if unset := strings.Join(p.Unset, ","); unset != "secret SHIP-KEY,variable REGION" {
			t.Errorf("got %s as what is not set", unset)
		}
		if problem := p.Documents[4].Problems[0]; problem.Path != "schemaVersion" || !strings.Contains(problem.Message, "must be 2") {
			t.Errorf("got %+v, want to know what is wrong", problem)
		}
	}
	if got, _ := planOf(t, s.want(cli.ExitFailed, command("--yes")...)); strings.Count(got, " same ") != 7 {
		t.Errorf("got %s, want all the same", got)
	}

	// A schedule that runs here goes on, whatever the other server changes.
	s.want(0, "schedule", "resume", "hourly")
	answers := map[string]string{"/api/scheduler/schedules": strings.ReplaceAll(strings.ReplaceAll(recorded["/api/scheduler/schedules"], `"paused":false`, `"paused":true`), "0 0 * ?", "0 30 * ?")}
	got, _ := planOf(t, s.want(0, command("--yes", "--from", playback(t, answers)+"/api/", "--name", "h*ly,nobody")...))
	if got != "SCHEDULE hourly 0 changed differs in cronExpression\n" {
		t.Errorf("got %s", got)
	}
	var now struct{ Schedule struct{ Paused bool } }
	if err := json.Unmarshal([]byte(s.want(0, "schedule", "get", "hourly").out), &now); err != nil || now.Schedule.Paused {
		t.Errorf("got %+v, %v, want it to run", now, err)
	}
}

func TestImportFromAnotherClusterTakesAllAndThenNothing(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, from := startDev(t, "--nodes", "1")
	_, to := startDev(t, "--nodes", "1")
	old, s := shell{t, []string{"PAWL_ADDR=" + from[0]}}, shell{t, []string{"PAWL_ADDR=" + to[0], "PAWL_OUTPUT=json"}}
	old.want(0, "definition", "apply", write(t, "all.yaml", everything+"- {name: order, version: 2, tasks: [{name: n, taskReferenceName: n, type: NOOP}]}\n"))
	for _, want := range []string{registry.PlanNew, registry.PlanNew, registry.PlanSame} {
		command := []string{"import", "conductor", "--from", "http://" + from[0]}
		if want == registry.PlanSame {
			s.want(0, append(command, "--yes")...)
		}
		got, p := planOf(t, s.want(0, command...))
		if len(p.Documents) != 6 || strings.Count(got, " "+want+" ") != 6 || len(p.Absent) != 0 {
			t.Errorf("got %s%+v, want all 6 %s", got, p, want)
		}
	}
	out := s.want(0, "execution", "start", "order", "--wait").out // the second version
	if !strings.Contains(out, "COMPLETED") {
		t.Errorf("got %s", out)
	}
}

func TestImportSaysWhyItCannotRead(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	closed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "<html>") }))
	t.Cleanup(closed.Close)
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	with := func(more ...string) []string {
		return append([]string{"--auth-key", "key", "--auth-secret", "secret", "--header", "X-Tenant: a", "--from"}, more...)
	}
	for name, x := range map[string]struct {
		code int
		says string
		args []string
	}{
		"no address":      {cli.ExitUsage, "from: pass the URL", nil},
		"no URL":          {cli.ExitUsage, "is not an address such as", []string{"--from", "conductor:8080"}},
		"half a key":      {cli.ExitUsage, "must be used together", []string{"--from", "http://localhost", "--auth-key", "key"}},
		"odd header":      {cli.ExitUsage, "want 'Name: value'", []string{"--from", "http://localhost", "--header", "x"}},
		"unknown list":    {cli.ExitUsage, `"tasks" is not valid`, []string{"--from", "http://localhost", "--only", "tasks"}},
		"nobody there":    {cli.ExitUnreachable, "no response from the Conductor server", []string{"--from", "http://127.0.0.1:1"}},
		"wrong key":       {cli.ExitRefused, "401 Unauthorized", []string{"--from", playback(t, recorded), "--auth-key", "key", "--auth-secret", "no"}},
		"no key":          {cli.ExitRefused, `"who is that?"; authenticate with --auth-key`, []string{"--from", playback(t, recorded)}},
		"no Conductor":    {cli.ExitNotFound, "does not list schemas, task-types", with(playback(t, nil))},
		"another program": {cli.ExitFailed, `not a JSON list: "<html>"`, []string{"--from", closed.URL}},
		"a redirect":      {cli.ExitUsage, `redirects to "http://elsewhere/api/event"; pass that URL`, with(playback(t, map[string]string{"/api/event": "http://elsewhere/api/event"}))},
	} {
		if r := s.want(x.code, append([]string{"import", "conductor"}, x.args...)...); !strings.Contains(r.errs, x.says) {
			t.Errorf("%s: got %s, want %q", name, r.errs, x.says)
		}
	}
}
