package conductor

import "github.com/pawlhq/pawl/fsm"

// BulkResponse says what became of each workflow of a bulk call.
type BulkResponse struct {
	BulkErrorResults      map[string]string `json:"bulkErrorResults"`
	BulkSuccessfulResults []string          `json:"bulkSuccessfulResults"`
	Message               string            `json:"message"`
}

func bulkRoutes() []route {
	reason, archive := text("reason"), flag("archiveWorkflow", true)
	rescue := flag("triggerFailureWorkflow", false)
	remove := func(c *call) fsm.Bulk {
		return fsm.Bulk{Verb: fsm.BulkDelete, Force: !c.flag("archiveWorkflow")}
	}
	return []route{
		bulk("PUT", "pause", "Pause", nil, func(*call) fsm.Bulk { return fsm.Bulk{Verb: fsm.BulkPause} }),
		bulk("PUT", "resume", "Resume", nil, func(*call) fsm.Bulk { return fsm.Bulk{Verb: fsm.BulkResume} }),
		bulk("POST", "restart", "Restart", []param{flag("useLatestDefinitions", false)}, func(c *call) fsm.Bulk {
			return fsm.Bulk{Verb: fsm.BulkRestart, Latest: c.flag("useLatestDefinitions")}
		}),
		bulk("POST", "retry", "Retry", nil, func(*call) fsm.Bulk { return fsm.Bulk{Verb: fsm.BulkRetry} }),
		bulk("POST", "terminate", "Terminate", []param{reason, rescue}, func(c *call) fsm.Bulk {
			return fsm.Bulk{Verb: fsm.BulkTerminate, Reason: c.text("reason"), TriggerFailureWorkflow: c.flag("triggerFailureWorkflow")}
		}),
		bulk("DELETE", "remove", "Remove", []param{archive}, remove),
		bulk("POST", "delete", "Remove", []param{archive}, remove),
		bulk("DELETE", "terminate-remove", "Terminate and remove", []param{archive, reason}, func(c *call) fsm.Bulk {
			return fsm.Bulk{Verb: fsm.BulkTerminateDelete, Reason: c.text("reason")}
		}),
	}
}

// bulk makes the endpoint that does one verb to many workflows.
func bulk(method, path, about string, query []param, command func(*call) fsm.Bulk) route {
	return route{method: method, path: "/workflow/bulk/" + path, about: about + " many workflows", query: query, tells: BulkResponse{},
		does: reads(func(a *API, c *call, ids []string) (any, error) { return a.doBulk(c, command(c), ids) })}
}

func (a *API) doBulk(c *call, body fsm.Bulk, ids []string) (any, error) {
	switch {
	case len(ids) == 0:
		return nil, badRequest("WorkflowIds list cannot be null.")
	case len(ids) > fsm.MaxBulk:
		return nil, badRequest("Cannot process more than 1000 workflows. Please use multiple requests.")
	}
	told := BulkResponse{BulkErrorResults: map[string]string{}, BulkSuccessfulResults: []string{}, Message: "Bulk Request has been processed."}
	for _, text := range ids {
		id, err := fsm.ParseExecID(text)
		if err != nil {
			told.BulkErrorResults[text] = "No such workflow found by id: " + text
			continue
		}
		body.IDs = append(body.IDs, id)
	}
	if len(body.IDs) == 0 {
		return told, nil
	}
	out, err := a.change(c, &body)
	if err != nil {
		return nil, err
	}
	for _, item := range out.Result.Items {
		if id := item.Exec.String(); item.Rejection == nil {
			told.BulkSuccessfulResults = append(told.BulkSuccessfulResults, id)
		} else {
			told.BulkErrorResults[id] = item.Rejection.ConductorMessage()
		}
	}
	return told, nil
}
