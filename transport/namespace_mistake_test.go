package transport_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// resultCalls returns Conductor's calls that accept a late result, with their bodies.
func resultCalls(execution, task string) map[string]string {
	result := fmt.Sprintf(`{"workflowInstanceId":%q,"taskId":%q,"status":"COMPLETED"}`, execution, task)
	return map[string]string{
		"POST /api/tasks":                                                   result,
		"POST /api/tasks/update-v2":                                         result,
		"POST /api/tasks/" + execution + "/ok/COMPLETED":                    "{}",
		"POST /api/queue/update/" + execution + "/ok/COMPLETED":             "{}",
		"POST /api/queue/update/" + execution + "/task/" + task + "/FAILED": "{}",
		"POST /api/tasks/" + task + "/ack":                                  "",
		"GET /api/tasks/" + task + "/log":                                   "",
	}
}

func TestResultForAnotherNamespaceIsNotFoundButALateOneIsAccepted(t *testing.T) {
	c, red := startNamespace(t)
	root := c.root("")
	for _, pair := range [][2]caller{{red, root}, {root, red}} {
		owner, stranger := pair[0], pair[1]
		owner.define("approval", taskOf("HUMAN", "ok", "{}"))
		id := owner.start("approval", "{}")
		calls := resultCalls(id, owner.send("GET /api/workflow/"+id, "").field("tasks", 0, "taskId"))
		refuse := func() {
			for call, body := range calls {
				stranger.send(call, body).want(http.StatusNotFound, "does not belong to the namespace")
			}
		}
		refuse()
		owner.get(id).wantStatus("RUNNING")

		owner.send("DELETE /api/workflow/"+id+"/terminate-remove?archiveWorkflow=false", "").want(http.StatusOK)
		refuse() // The response does not reveal whether the execution exists.
		for call, body := range calls {
			if got := owner.send(call, body); got.status != http.StatusOK && got.status != http.StatusNoContent {
				t.Errorf("%s for a deleted execution, want a success", got)
			}
		}
	}
}

func TestAccountOfANamespaceIsToldItsOwnRoles(t *testing.T) {
	c, red := startNamespace(t)
	mailer := red.account("mailer", "worker")
	red.rpc("AccessService/PutAccount", `{"name":"mailer","description":"Sends mail","roles":["worker"],"patterns":["order.v1"]}`)
	mailer.send("GET /api/token/userInfo", "").want(http.StatusOK, `"app:mailer"`, "Sends mail", `"worker"`)
	mailer.try("BuildService/Register", `{"name":"shop/a","functions":[{"name":"order","version":1,"protocol":2}]}`).
		want(http.StatusForbidden, "pawl --namespace red grant worker 'account:mailer' --only 'order.v1,shop/*:*'")

	root := c.root("")
	guest := root.account("guest", "monitor")
	red.rpc("AccessService/PutBinding", `{"binding":{"subject":"account:default/guest","role":"viewer"}}`)
	guest.in("red").send("GET /api/token/userInfo", "").want(http.StatusOK, `"viewer"`).without(`"monitor"`)
	root.rpc("AccessService/PutAccount", `{"name":"guest","disabled":true}`)
	red.rpc("AccessService/Can", `{"subject":"account:default/guest","permission":"execution.read"}`).want(http.StatusOK, "is disabled")
}

func TestWorkerIsMarkedIfItMayIgnoreItsNamespace(t *testing.T) {
	c, red := startNamespace(t)
	root := c.root("")
	shared, single := root.account("shared", "worker"), root.account("single", "worker")
	poll := func(x caller, prefix, name string, header ...string) {
		x.send("GET "+prefix+"/api/tasks/poll/batch/mail?timeout=1&workerid="+name, "", header...).want(http.StatusOK)
	}
	poll(shared, "", "a-old")
	poll(shared, "", "b-current", "Pawl-Namespace-Aware", "true")
	poll(shared, "", "c-python", "User-Agent", "pawl-python/0.6.0")
	poll(shared.in("default"), "", "d-header")
	poll(shared, "/ns/default", "e-prefix")
	poll(single, "", "f-single")
	poll(red.account("own", "worker"), "", "g-own")
	root.rpc("WorkerService/List", "{}").want(http.StatusOK, "a-old").without("mayIgnoreNamespace")

	red.rpc("AccessService/PutBinding", `{"binding":{"subject":"account:default/shared","role":"worker"}}`)
	var list apiv1.ListWorkersResponse
	c.check(protojson.Unmarshal([]byte(root.rpc("WorkerService/List", "{}").want(http.StatusOK, "f-single").body), &list))
	var marked []string
	for _, w := range list.Workers {
		if w.MayIgnoreNamespace {
			marked = append(marked, w.Name)
		}
	}
	if !slices.Equal(marked, []string{"a-old"}) {
		t.Errorf("got the marked workers %q, want only a-old", marked)
	}
	red.rpc("WorkerService/List", "{}").want(http.StatusOK, "g-own").without("mayIgnoreNamespace")
}

func TestLongCallsOfOneNamespaceDoNotDelayAnother(t *testing.T) {
	const slots = 128
	for kind, input := range map[string]string{
		"HTTP":              `{"uri":"%s/slow","method":"GET","readTimeOut":600000}`,
		"LLM_CHAT_COMPLETE": `{"llmProvider":"model","model":"m","messages":[{"role":"user","message":"%s"}]}`,
	} {
		t.Run(kind, func(t *testing.T) {
			c, red := startNamespace(t, `"allowAddresses":["127.0.0.1"]`)
			var hanging atomic.Int32
			release := make(chan struct{})
			slow := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
				hanging.Add(1)
				<-release
			}))
			defer slow.Close()
			defer close(release)
			quick := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprint(w, `{"choices":[{"message":{"content":"done"},"finish_reason":"stop"}]}`)
			}))
			defer quick.Close()
			root := c.root("")
			for x, url := range map[caller]string{red: slow.URL, root: quick.URL} {
				x.put("IntegrationService/Put", `{"name":"model","type":"llm","configuration":{"url":%q}}`, url)
			}

			red.define("load", taskOf(kind, "t", fmt.Sprintf(input, slow.URL)))
			for range slots + 20 {
				red.start("load", "{}")
			}
			testwait.Until(t, "one namespace has all slots", func() bool { return hanging.Load() >= slots })
			for range 3 {
				root.run(kind, fmt.Sprintf(input, quick.URL)).wantStatus("COMPLETED", "done")
			}
			if got := hanging.Load(); got != slots {
				t.Errorf("got %d long calls, want %d", got, slots)
			}
		})
	}
}
