package conductor

// missing are whole parts of Conductor's API, by their first segment, that there is nothing
// behind, and what to use instead.
var missing = map[string]string{
	"human":         "Forms and assignments are served by pawl.api.v1.HumanService: a HUMAN task ends by POST /api/tasks/{workflowId}/{taskRefName}/{status}",
	"users":         noPeople,
	"groups":        noPeople,
	"roles":         "Roles are managed with pawl role, and granted with pawl grant",
	"gateway":       "There is no gateway: call POST /api/workflow/execute/{name}/{version}",
	"global_schema": "There is one set of schemas: /api/schema",
	"prompts":       "There is no store for prompts: write them into the input of a task",
	"registry":      "There is no registry of services: write the address into the input of an HTTP task",
	"files":         noExternal,
	"external":      noExternal,
	"agent":         noAgents,
	"skills":        noAgents,
	"providers":     noAgents,
	"integrations":  "Integrations are registered with pawl integration put, or IntegrationService",
	"limits":        "There are no account limits",
}

const noPeople = "Users and groups come from an identity provider: grant them roles with pawl grant"

const (
	noAgents      = "There are no agent endpoints: an agent is a workflow, which you start with POST /api/workflow/{name}"
	noQueueConfig = "Configure a broker queue through its integration: pawl integration put"
	noTagsThere   = "Only workflows, tasks, schedules and event handlers have tags"
	noCache       = "There is no cache to clear: a changed secret applies from the next task on"
)

// absentRoutes are endpoints of Conductor that there is nothing behind. They say what to
// use instead, where an unknown path would let a client guess.
func absentRoutes() []route {
	singles := []struct{ method, path, instead string }{
		{"GET", "/tasks/externalstoragelocation", noExternal},
		{"GET", "/tasks/external-storage-location", noExternal},
		{"GET", "/workflow/externalstoragelocation", noExternal},
		{"GET", "/workflow/external-storage-location", noExternal},
		{"POST", "/workflow/document-store/upload", noExternal},
		{"GET", "/workflow/{workflowId}/size", "There is no limit on a workflow as a whole: a payload may have 10 MiB"},
		{"POST", "/workflow/test/sync", "Use POST /api/workflow/test, which returns the whole workflow"},
		{"POST", "/workflow/bulk/search", "Use GET /api/workflow/search-v2?query=workflowId IN (…)"},
		{"POST", "/metadata/workflow-importer/import-bpm", "BPMN is not supported: POST a definition to /api/metadata/workflow"},
		{"POST", "/metadata/workflow-task-defs/upload", "Use PUT /api/metadata/workflow and POST /api/metadata/taskdefs, which take lists"},
		{"GET", "/event/queue/config", noQueueConfig},
		{"GET", "/event/queue/config/{queueType}/{queueName}", noQueueConfig},
		{"PUT", "/event/queue/config/{queueType}/{queueName}", noQueueConfig},
		{"DELETE", "/event/queue/config/{queueType}/{queueName}", noQueueConfig},
		{"POST", "/event/queue/connectivity", "Use pawl integration check, which connects to a broker now"},
		{"GET", "/secrets/clearLocalCache", noCache},
		{"GET", "/secrets/clearRedisCache", noCache},
		{"GET", "/admin/redisUsage", "There is no Redis: GET /api/admin/config describes the node"},
		{"POST", "/admin/cache/clear/{taskDefName}", "A cached output expires after the ttlInSecond of its cacheConfig"},
	}
	for _, path := range []string{"/secrets/{key}/tags", "/environment/{key}/tags", "/metadata/webhook/{id}/tags"} {
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			singles = append(singles, struct{ method, path, instead string }{method, path, noTagsThere})
		}
	}
	var routes []route
	for _, m := range singles {
		routes = append(routes, route{method: m.method, path: m.path, about: "Not implemented. " + m.instead, absent: true,
			does: does(func(*API, *call) (any, error) { return nil, absent(m.instead) })})
	}
	return routes
}
