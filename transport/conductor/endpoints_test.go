package conductor_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// needed are the endpoints that workers, clients, the UI and operators of Conductor call.
const needed = `
GET /tasks/poll/batch/{} /tasks/poll/{} /tasks/{}/log /tasks/{} /tasks/search /tasks/search-v2
GET /tasks/queue/all /tasks/queue/all/verbose /tasks/queue/size /tasks/queue/sizes /tasks/queue/polldata /tasks/queue/polldata/all
POST /tasks /tasks/update-v2 /tasks/{}/{}/{} /tasks/{}/{}/{}/sync /tasks/{}/{}/signal /tasks/{}/{}/signal/sync /tasks/{}/log /tasks/queue/requeue/{}
POST /workflow /workflow/{} /workflow/start/{}/{} /workflow/execute/{}/{} /workflow/test
GET /workflow/{} /workflow/{}/status /workflow/{}/tasks /workflow/running/{} /workflow/{}/correlated/{}
GET /workflow/search /workflow/search-v2 /workflow/search-by-tasks /workflow/search-by-tasks-v2
POST /workflow/{}/correlated /workflow/correlated/batch /workflow/{}/variables /workflow/{}/state
PUT /workflow/{}/pause /workflow/{}/resume /workflow/{}/skiptask/{} /workflow/decide/{} /workflow/bulk/pause /workflow/bulk/resume
POST /workflow/{}/restart /workflow/{}/retry /workflow/{}/rerun /workflow/{}/resetcallbacks /workflow/{}/jump/{} /workflow/{}/upgrade
POST /workflow/bulk/restart /workflow/bulk/retry /workflow/bulk/terminate /workflow/bulk/delete
DELETE /workflow/{} /workflow/{}/remove /workflow/{}/terminate-remove /workflow/bulk/remove /workflow/bulk/terminate-remove
GET /metadata/workflow /metadata/workflow/{} /metadata/workflow/latest-versions /metadata/workflow/names-and-versions /metadata/workflow/names
GET /metadata/workflow/{}/versions /metadata/taskdefs /metadata/taskdefs/{}
POST /metadata/workflow /metadata/workflow/validate /metadata/taskdefs
PUT /metadata/workflow /metadata/taskdefs
DELETE /metadata/workflow/{}/{} /metadata/taskdefs/{}
GET /event /event/{} /queue /queue/size /admin/queues
POST /event /queue/update/{}/{}/{} /queue/update/{}/task/{}/{}
PUT /event
DELETE /event/{}
GET /scheduler/schedules /scheduler/schedules/{} /scheduler/schedules/search /scheduler/nextFewSchedules /scheduler/search/executions
GET /scheduler/schedules/{}/pause /scheduler/schedules/{}/resume /scheduler/admin/pause /scheduler/admin/resume /scheduler/admin/requeue
PUT /scheduler/schedules/{}/pause /scheduler/schedules/{}/resume /scheduler/bulk/pause /scheduler/bulk/resume
POST /scheduler/schedules
DELETE /scheduler/schedules/{}
GET /secrets /secrets/{}/exists /secrets-v2 /secrets/v2 /environment /environment/{}
POST /secrets
PUT /secrets/{} /environment/{}
DELETE /secrets/{} /environment/{}
POST /token
GET /token/userInfo /health /version /actuator/health /actuator/info /actuator/prometheus /admin/config /admin/task/{}
POST /admin/sweep/requeue/{} /admin/consistency/verifyAndRepair/{}
`

// refused are endpoints that there is nothing behind. Their answer says what to use instead.
const refused = `
GET /tasks/externalstoragelocation /tasks/external-storage-location /workflow/externalstoragelocation /workflow/external-storage-location
GET /secrets/clearLocalCache /event/queue/config /admin/redisUsage /workflow/{}/size
POST /workflow/test/sync /workflow/document-store/upload /metadata/workflow-importer/import-bpm /event/queue/connectivity
GET /human/tasks/{} /users /groups /roles /gateway/config/auth /prompts /registry/service /integrations /limits
GET /agent/executions /skills /providers/status /global_schema /external/postgres/{}
POST /files
`

// each calls do with the method and path of each endpoint of a list.
func each(list string, do func(method, path string)) {
	for line := range strings.Lines(strings.TrimSpace(list)) {
		method, paths, _ := strings.Cut(strings.TrimSpace(line), " ")
		for path := range strings.FieldsSeq(paths) {
			do(method, path)
		}
	}
}

// TestEveryEndpointIsShown holds testdata to the list: each endpoint is called there, and
// does what it is for.
func TestEveryEndpointIsShown(t *testing.T) {
	_, c := serve(t, 1)
	doc := readDocument(t, c.url)
	shown := map[*operation]bool{}
	files, _ := filepath.Glob("testdata/*.txt")
	for _, name := range files {
		raw, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range parseExchanges(string(raw)) {
			method, path, _ := strings.Cut(x.request, " ")
			r, err := http.NewRequestWithContext(t.Context(), method, c.url+path, nil)
			if err != nil {
				t.Fatal(name, ": ", err)
			}
			if op := doc.operation(r); op != nil && strings.HasPrefix(x.answer, "< 20") {
				shown[op] = true
			}
		}
	}
	each(needed, func(method, path string) {
		r, _ := http.NewRequestWithContext(t.Context(), method, c.url+"/api"+strings.ReplaceAll(path, "{}", "x"), nil)
		switch op := doc.operation(r); {
		case op == nil:
			t.Errorf("%s %s is not in the document", method, path)
		case !shown[op]:
			t.Errorf("%s %s has no answer in testdata that is no error", method, path)
		}
	})
}

func TestWhatIsNotThereSaysWhatToUse(t *testing.T) {
	_, c := serve(t, 1)
	each(refused, func(method, path string) {
		status, answer := c.send(method, "/api"+strings.ReplaceAll(path, "{}", "x"), strings.NewReader("{}"))
		if status != http.StatusNotImplemented || !strings.Contains(answer, `"message":"`) {
			t.Errorf("%s %s: got %d %s, want 501 with a message", method, path, status, answer)
		}
	})
}
