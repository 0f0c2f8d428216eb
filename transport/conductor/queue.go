package conductor

import "github.com/pawlhq/pawl/fsm"

// QueueSize is the depth of a queue, and how many of its tasks workers have.
type QueueSize struct {
	Size   int `json:"size"`
	Leased int `json:"uacked"`
}

func queueRoutes() []route {
	taskType := needed("taskType")
	return []route{
		{method: "GET", path: "/tasks/queue/all", about: "Get the depth of every queue", does: does((*API).queueDepths), tells: map[string]int{}},
		{method: "GET", path: "/tasks/queue/all/verbose", about: "Get the depth of every queue and its number of leased tasks",
			does: does((*API).queueDetails), tells: map[string]map[string]QueueSize{}},
		{method: "GET", path: "/tasks/queue/size", about: "Get the depth of a queue",
			query: []param{taskType, text("domain"), text("isolationGroupId"), text("executionNamespace")}, does: does((*API).queueDepth), tells: 0},
		{method: "GET", path: "/tasks/queue/sizes", about: "Get the depths of queues", query: []param{list("taskType")},
			does: does((*API).queueSizes), tells: map[string]int{}},
		{method: "GET", path: "/tasks/queue/{taskType}/{taskId}", about: "Does nothing: a task leaves its queue when it ends", does: does((*API).ack), tells: true},
		{method: "POST", path: "/tasks/queue/requeue/{taskType}", about: "Count the pending tasks of a queue; tasks never need to be requeued",
			does: does((*API).requeue), tells: plain("")},
		{method: "GET", path: "/queue/size", about: "Get the depth of every queue", does: does((*API).queueDepths), tells: map[string]int{}},
		{method: "GET", path: "/queue", about: "Get the endpoint that ends a task with each status; no queue is involved", does: does((*API).statusQueues),
			tells: map[string]string{}},
		{method: "POST", path: "/queue/update/{workflowId}/{taskRefName}/{status}", about: "Update an open task by its reference name",
			does: reads((*API).updateByRef), tells: plain("")},
		{method: "POST", path: "/queue/update/{workflowId}/task/{taskId}/{status}", about: "Update a task", does: reads((*API).updateByID), tells: plain("")},
	}
}

// depth counts the tasks that wait for a worker, those that wait for their time among them.
func depth(q *fsm.QueueInfo) int { return q.Ready + q.Delayed }

// queues calls each with the queues that workers know of.
func (a *API) queues(c *call, each func(*fsm.QueueInfo)) error {
	v, err := a.view(c)
	if err != nil {
		return err
	}
	for q := range v.Queues() {
		if q.Queue != "" && q.Queue[0] != '$' {
			each(&q)
		}
	}
	return nil
}

func (a *API) queueDepths(c *call) (any, error) {
	depths := map[string]int{}
	err := a.queues(c, func(q *fsm.QueueInfo) { depths[string(q.Queue)] = depth(q) })
	return depths, err
}

func (a *API) queueDetails(c *call) (any, error) {
	details := map[string]map[string]QueueSize{}
	err := a.queues(c, func(q *fsm.QueueInfo) {
		details[string(q.Queue)] = map[string]QueueSize{"a": {Size: depth(q), Leased: q.Leased}}
	})
	return details, err
}

func (a *API) queueDepth(c *call) (any, error) {
	name := c.text("taskType")
	if domain := c.text("domain"); domain != "" {
		name = domain + ":" + name
	}
	if space := c.text("executionNamespace"); space != "" {
		name += "@" + space
	}
	if group := c.text("isolationGroupId"); group != "" {
		name += "-" + group
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	q, _ := v.Queue(fsm.Queue(name))
	return depth(&q), nil
}

func (a *API) queueSizes(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	sizes := map[string]int{}
	for _, name := range c.list("taskType") {
		q, _ := v.Queue(fsm.Queue(name))
		sizes[name] = depth(&q)
	}
	return sizes, nil
}

func (a *API) requeue(c *call) (any, error) {
	_, err := a.view(c)
	return plain("0"), err
}

func (a *API) statusQueues(*call) (any, error) {
	queues := map[string]string{}
	for _, status := range []fsm.TaskStatus{fsm.TaskStatusCompleted, fsm.TaskStatusFailed} {
		queues[status.String()] = "/api/queue/update/{workflowId}/{taskRefName}/" + status.String()
	}
	return queues, nil
}
