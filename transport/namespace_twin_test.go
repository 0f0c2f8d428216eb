package transport_test

import (
	"net/http"
	"net/http/cookiejar"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/oidc"
)

// TestTwinNamespacesShareNothing calls every operation in one namespace with the ids of another whose names are identical.
func TestTwinNamespacesShareNothing(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := startSharedCluster(t, 3)
	const loopback = `"allowAddresses":["127.0.0.1"]`
	red, blue := newTwin(c.create("red", loopback), "red", "crimson"), newTwin(c.create("blue", loopback), "blue", "cobalt")
	plain := newTwin(c.tenantOfDefault(), "default", "ivory")
	twins := twinSet{red, blue, plain}
	for _, x := range twins {
		x.putObjects()
		x.putWorkflows()
		x.signalFunction(0, x.leaseFunction(0))
		x.finishFunction()
	}
	archive := func() {
		for _, x := range twins {
			x.archived = x.finished
		}
		c.archive(red.archived.execution, blue.archived.execution, plain.archived.execution)
		twins.finishFunctions()
	}
	failover := func() {
		twins.finishFunctions()
		killed, err := c.Failover()
		c.check(err)
		c.node = killed
	}
	restore := func() {
		twins.finishFunctions()
		// "pawl restore" warns about each secret whose key is missing, so it must see those of all namespaces.
		if secrets := c.restore(); !slices.Contains(secrets, red.marker) || !slices.Contains(secrets, plain.marker) {
			t.Errorf("the backup has the secrets %q, want those of all namespaces", secrets)
		}
	}
	for i, round := range []struct {
		name    string
		prepare func()
	}{{"at first", func() {}}, {"after archiving", archive}, {"after a failover", failover}, {"after a restore", restore}} {
		t.Log(round.name)
		round.prepare()
		twins.runWork(i + 1)
		for _, x := range twins {
			twins.checkOwnReads(x)
		}
		for _, pair := range [][2]*twin{{red, blue}, {blue, plain}, {plain, red}} {
			twins.checkForeignCalls(pair[0], pair[1])
		}
		twins.checkDeliveries()
		if t.Failed() {
			return
		}
	}
	for _, x := range twins {
		caller{cluster: c}.send("POST "+x.callbackPath, `{"note":"callback-`+x.marker+`"}`).want(http.StatusNoContent)
		x.await("callback-"+x.marker, "FunctionService/Calls", `{"executionId":%q}`, x.function.execution)
	}
	twins.checkDeliveries()

	// These people have no role in the default namespace. Dave is in more groups than a login can store.
	c.root("").put("ProviderService/Put", "name: sso\nissuer: %s\nclient_id: pawl\nclient_secret: %s", servertest.OIDC(t), servertest.OIDCClientSecret)
	red.signIn("group:sso/payments", "dave")
	blue.signIn("user:sso/carol", "carol")
	for _, x := range []*twin{red, blue} {
		twins.checkOwnReads(x)
		x.in("default").try("DefinitionService/List", "{}").want(http.StatusForbidden, "has a role in "+x.name)
	}
	twins.checkForeignCalls(red, blue)
}

// signIn grants the role admin to a subject, signs in as the console does, and makes that person the twin's caller.
func (x *twin) signIn(subject, user string) {
	t := x.cluster.t
	x.rpc("AccessService/PutBinding", `{"binding":{"subject":%q,"role":"admin"}}`, subject)
	jar, err := cookiejar.New(nil)
	x.cluster.check(err)
	browser := &http.Client{Jar: jar, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
		if strings.HasPrefix(r.Response.Request.URL.String(), x.cluster.url()+oidc.CallbackPath) {
			return http.ErrUseLastResponse
		}
		return nil
	}}
	res := servertest.SignIn(t, browser, x.cluster.url()+"/auth/login/sso", user)
	defer res.Body.Close()
	i := slices.IndexFunc(res.Cookies(), func(c *http.Cookie) bool { return c.Name == oidc.SessionCookie })
	if i < 0 {
		t.Fatalf("%s got no session, and was sent to %s", user, res.Header.Get("Location"))
	}
	x.caller = caller{cluster: x.cluster, token: res.Cookies()[i].Value, namespace: x.name}
}

type twinSet []*twin

// runWork connects all workers before any of them gets a result, so that a misdirected message has a recipient.
func (s twinSet) runWork(round int) {
	var messages []<-chan *apiv1.WorkResponse
	for _, x := range s {
		messages = append(messages, x.leaseFunction(round))
	}
	for i, x := range s {
		x.signalFunction(round, messages[i])
		x.runWork(round)
	}
}

func (s twinSet) finishFunctions() {
	for _, x := range s {
		x.finishFunction()
	}
}

// checkNoLeak fails if a text for x has another twin's marker, or one of its ids that was not in the request.
func (s twinSet) checkNoLeak(x *twin, source, request, text string) {
	for _, other := range s {
		secrets := []string{other.marker}
		for _, id := range other.allIDs {
			secrets = append(secrets, stem(id))
		}
		for _, secret := range secrets {
			if at := strings.Index(text, secret); other != x && at >= 0 && !strings.Contains(request, secret) {
				x.cluster.t.Errorf("%s: %s has %s of %s: %q", x.name, source, secret, other.name, text[max(at-200, 0):min(at+200, len(text))])
				break
			}
		}
	}
}

// stem returns the part that the id of an execution has in common with those of its tasks.
func stem(id string) string { return id[:len(id)-4] }

// checkDeliveries checks everything that the nodes have sent to the workers and sinks.
func (s twinSet) checkDeliveries() {
	for _, x := range s {
		for source, received := range map[string]*transcript{"the worker stream": &x.stream, "the worker's log": &x.workerLog, "the sink": x.outgoing} {
			if s.checkNoLeak(x, source, "", received.String()); !strings.Contains(received.String(), x.marker) {
				x.cluster.t.Errorf("%s: %s has %q, want its marker", x.name, source, received)
			}
		}
	}
}

// storedReads and liveReads must return the caller's own marker, so that the test cannot pass on empty responses. The
// responses of storedReads change only if the namespace is changed.
var (
	storedReads = strings.Split(`AccessService/ListAccounts, AccessService/ListTokens, AccessService/ListBindings,
		DefinitionService/Get, DefinitionService/List, DefinitionService/GetTaskType, DefinitionService/ListTaskTypes, DefinitionService/History,
		EntityService/Get, EntityService/List, EventService/GetHandler, EventService/ListHandlers, EventService/ListWebhooks,
		ExecutionService/Get, FunctionService/Calls, HumanService/List, IntegrationService/Get, RetentionService/List,
		ScheduleService/Get, SchemaService/Get, SettingService/ListSecrets, SettingService/ListVariables, TaskService/Get, TaskService/Logs,
		GET /api/workflow/{workflowId}, GET /api/tasks/queue/all`, ",")
	liveReads = strings.Split(`AuditService/List, BuildService/Get, ExecutionService/Export, ExecutionService/Stream, ExecutionService/Wait,
		ListenerService/Get, PolicyService/Get, PolicyService/List, QueueService/List, WorkerService/List, SchemaService/Check,
		GET /streams/{executionId}, GET /recordings/{executionId}, GET /api/workflow/search, GET /api/tasks/search, GET /api/metadata/workflow`, ",")
)

func listed(names []string, name string) bool {
	return slices.ContainsFunc(names, func(entry string) bool { return strings.TrimSpace(entry) == name })
}

// isRead reports whether an operation of a namespace only needs a permission to read.
func isRead(c generatedCall) bool {
	reads := []access.Permission{access.DefinitionRead, access.ExecutionRead, access.AuditRead}
	return c.op.Reach == gate.InNamespace && len(c.op.AnyOf) > 0 && slices.Contains(reads, c.op.AnyOf[0]) || strings.HasPrefix(c.name, "AccessService/List")
}

// executions returns the twin's executions in each state.
func (x *twin) executions() []ids {
	return slices.DeleteFunc([]ids{x.function, x.open, x.finished, x.archived}, func(e ids) bool { return e.execution == "" })
}

// callsWith returns the distinct calls of x for some executions of target.
func (x *twin) callsWith(target *twin, executions []ids) (calls []generatedCall) {
	var lists [][]generatedCall
	for _, e := range executions {
		lists = append(lists, generator{x, target, e}.calls())
	}
	for i, first := range lists[0] {
		calls = append(calls, first)
		for _, list := range lists[1:] {
			if c := list[i]; c.call != first.call || c.body != first.body {
				calls = append(calls, c)
			}
		}
	}
	return calls
}

// checkOwnReads reads a twin's own data. It uses finished executions, because the streams of an open one do not end.
func (s twinSet) checkOwnReads(x *twin) {
	marked := map[string]bool{"ExecutionService/Export": x.archived.execution == ""} // It returns only archived executions.
	for _, c := range x.callsWith(x, x.executions()[2:]) {
		if isRead(c) {
			text := x.send(c.call, c.body, c.header...).text()
			s.checkNoLeak(x, c.call, "", text)
			marked[c.name] = marked[c.name] || strings.Contains(text, x.marker)
		}
	}
	for _, name := range slices.Concat(storedReads, liveReads) {
		if name = strings.TrimSpace(name); !marked[name] {
			x.cluster.t.Errorf("%s: %s lacks the caller's own marker", x.name, name)
		}
	}
}

// position matches the fields that change without a change to the namespace.
var position = regexp.MustCompile(`"position": ?"[^"]*"`)

// contents returns the responses of storedReads.
func (x *twin) contents() (all []string) {
	for _, c := range x.callsWith(x, x.executions()) {
		if listed(storedReads, c.name) {
			all = append(all, c.call+" "+position.ReplaceAllString(x.send(c.call, c.body).body, ""))
		}
	}
	return all
}

// checkForeignCalls calls every operation as the administrator of x, with the ids of target.
func (s twinSet) checkForeignCalls(x, target *twin) {
	t, before := x.cluster.t, target.contents()
	for _, c := range x.callsWith(target, target.executions()) {
		sender := x.caller
		if c.name == "AccessService/Logout" {
			sender = x.account("visitor", access.RoleViewer)
		}
		got := sender.send(c.call, c.body, c.header...)
		s.checkNoLeak(x, c.call, c.call+c.body, got.text())
		if want := x.unmetExpectation(c, target, got); want != "" {
			t.Errorf("%s with the ids of %s: %s, want %s; the body was %q", x.name, target.name, got, want, c.body)
		}
	}
	for i, after := range target.contents() {
		if after != before[i] {
			t.Errorf("the calls of %s have changed %s from\n%s\nto\n%s", x.name, target.name, before[i], after)
		}
	}
	x.putObjects()
}

var notFound = regexp.MustCompile(`"code": ?"not_found"`)

// withoutNotFound matches the operations that do not report an unknown id as not_found: searches, MCP, and Conductor's
// bulk operations, which report an error for each id. They must treat a foreign id exactly like the id of a deleted execution.
var withoutNotFound = regexp.MustCompile(`^(Execution|Task)Service/List$|^POST /mcp$| /api/workflow/bulk\b`)

// equalsDeleted reports whether a call gets the same response if the id of a deleted execution replaces the foreign one.
func (x *twin) equalsDeleted(c generatedCall, target *twin, got reply) bool {
	pairs := []string{stem(target.toolHandle[:len(x.deleted)]), stem(x.deleted)}
	for _, e := range target.executions() {
		pairs = append(pairs, stem(e.execution), stem(x.deleted))
	}
	replace := strings.NewReplacer(pairs...).Replace
	want := x.send(replace(c.call), replace(c.body), c.header...)
	return got.status == want.status && position.ReplaceAllString(replace(got.body), "") == position.ReplaceAllString(want.body, "")
}

// unmetExpectation describes the correct response to a call, or returns "" if got is correct.
func (x *twin) unmetExpectation(c generatedCall, target *twin, got reply) string {
	request := c.call + c.body
	foreign := strings.Contains(request, target.tokenID) || strings.Contains(request, target.toolHandle) ||
		slices.ContainsFunc(target.executions(), func(e ids) bool { return strings.Contains(request, e.execution) || strings.Contains(request, e.task) })
	switch needsCluster := x.lacksPermission(c.op); {
	case got.status == 0 || got.status >= http.StatusInternalServerError || got.body == "404 page not found\n" || strings.Contains(got.body, "No such endpoint"):
		return "a response from the operation's handler"
	case needsCluster && !got.isDenied():
		return "permission_denied"
	case needsCluster || c.op.Reach == gate.InCluster:
		return ""
	case got.status == http.StatusUnauthorized && !c.op.Public:
		return "an authenticated call"
	case !foreign || got.status == http.StatusNotFound || notFound.MatchString(got.body):
		return ""
	case !withoutNotFound.MatchString(c.name):
		return "not_found"
	case !x.equalsDeleted(c, target, got):
		return "the response to a deleted execution"
	}
	return ""
}

// lacksPermission reports whether the twin's administrator must be denied an operation. The default twin has all permissions
// except those on the cluster, and the others have no permission for a global operation.
func (x *twin) lacksPermission(op gate.Operation) bool {
	if len(op.AnyOf) == 0 {
		return false
	}
	return op.Reach == gate.InCluster && x.name != "default" || !slices.ContainsFunc(op.AnyOf, func(p access.Permission) bool { return !p.IsOfCluster() })
}
