package conductor

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// maxPreview is how many next times a preview tells, as Conductor does.
const maxPreview = 5

func scheduleRoutes() []route {
	page := []param{text("freeText"), number("start", 0, 0, fsm.MaxStart), number("size", 100, 0, fsm.MaxSearch), list("sort")}
	routes := []route{
		{method: "POST", path: "/scheduler/schedules", about: "Create or replace a schedule",
			does: reads((*API).putSchedule), tells: Payload{}},
		{method: "GET", path: "/scheduler/schedules", about: "List schedules", query: []param{text("workflowName")},
			does: does((*API).listSchedules), tells: []Payload{}},
		{method: "GET", path: "/scheduler/schedules/search", about: "Search for schedules",
			query: append([]param{text("workflowName"), text("scheduleName"), {name: "paused", sort: aFlag}}, page...),
			does:  does((*API).searchSchedules), tells: SearchResult[Payload]{}},
		{method: "GET", path: "/scheduler/schedules/tags", about: "List the schedules that have a tag, written key:value", query: []param{needed("tag")},
			does: does((*API).taggedSchedules), tells: []Payload{}},
		{method: "GET", path: "/scheduler/schedules/{name}", about: "Get a schedule", does: does((*API).getSchedule), tells: Payload{}},
		{method: "DELETE", path: "/scheduler/schedules/{name}", about: "Delete a schedule", does: does((*API).deleteSchedule)},
		{method: "GET", path: "/scheduler/nextFewSchedules", about: "Get the next run times of a cron expression",
			query: []param{needed("cronExpression"), text("zoneId"), number("scheduleStartTime", 0, 0, 1<<62), number("scheduleEndTime", 0, 0, 1<<62),
				number("limit", maxPreview, 0, 1<<31-1)}, does: does((*API).nextFewSchedules), tells: []int64{}},
		{method: "GET", path: "/scheduler/search/executions", about: "Search the recent runs of schedules", query: append([]param{text("query")}, page...),
			does: does((*API).searchRuns), tells: SearchResult[ScheduleExecution]{}},
		{method: "PUT", path: "/scheduler/bulk/pause", about: "Pause schedules", does: reads((*API).pauseSchedules), tells: BulkResponse{}},
		{method: "PUT", path: "/scheduler/bulk/resume", about: "Resume schedules", does: reads((*API).resumeSchedules), tells: BulkResponse{}},
		{method: "GET", changes: true, path: "/scheduler/admin/pause", about: "Pause all schedules, including those that are registered later", does: does((*API).pauseScheduler),
			tells: SchedulerState{}},
		{method: "GET", changes: true, path: "/scheduler/admin/resume", about: "Resume all schedules; missed runs are handled as after an outage", does: does((*API).resumeScheduler),
			tells: SchedulerState{}},
		{method: "GET", path: "/scheduler/admin/requeue", about: "Count the active schedules; schedules never need to be requeued",
			does: does((*API).requeueScheduler), tells: SchedulerState{}},
	}
	for _, method := range []string{"PUT", "GET"} { // clients are split over which it is
		routes = append(routes,
			route{method: method, changes: true, path: "/scheduler/schedules/{name}/pause", about: "Pause a schedule", query: []param{text("reason")},
				does: does(func(a *API, c *call) (any, error) {
					return empty{}, a.pauseSchedule(c, c.path["name"], c.text("reason"))
				})},
			route{method: method, changes: true, path: "/scheduler/schedules/{name}/resume", about: "Resume a schedule",
				does: does(func(a *API, c *call) (any, error) { return empty{}, a.resumeSchedule(c, c.path["name"]) })})
	}
	return routes
}

// readSchedule gives a schedule, or everything that is wrong with it.
func (a *API) readSchedule(c *call, source []byte) (*def.Schedule, error) {
	parsed, found := def.ParseSchedule(source)
	faults, err := a.deps.Changes.Faults(c.ctx, def.ShapeSchedule.Programs(source))
	if err != nil {
		return nil, err
	}
	if found = append(found, faults...); len(found) > 0 {
		return nil, fsm.Invalid(found)
	}
	return parsed, nil
}

func (a *API) putSchedule(c *call, given Object) (any, error) {
	source := orEmpty(given)
	for _, ours := range []string{"createTime", "updatedTime", "nextRunTime", "queueMsgId"} { // of another server, or of before
		source = without(source, ours)
	}
	parsed, err := a.readSchedule(c, source)
	if err != nil {
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	if before, ok := v.Schedule(parsed.Name); ok {
		source = keepTags(source, before.Source)
	}
	out, err := a.change(c, &fsm.PutSchedule{Source: source})
	if err != nil {
		return nil, err
	}
	if v, err = a.deps.Views.At(c.ctx, out.Position.Index); err != nil {
		return nil, err
	}
	s, ok := v.Schedule(parsed.Name)
	if !ok { // deleted at once
		return Payload(source), nil
	}
	return a.showSchedule(v, &s), nil
}

// showSchedule is a schedule as it was registered, with what has become of it.
func (a *API) showSchedule(v fsm.View, s *fsm.ScheduleInfo) Payload {
	shown := fill(def.StrictSchedule(s.Source), member{"runCatchupScheduleInstances", "false"})
	if _, several := expr.Get(shown, "cronSchedules"); !several {
		shown = fill(shown, member{"zoneId", `"UTC"`})
	}
	shown = expr.SetKey(shown, "paused", strconv.AppendBool(nil, s.Paused))
	shown = without(shown, "pausedReason")
	if s.Paused && s.Reason != "" {
		shown = expr.SetKey(shown, "pausedReason", expr.AppendString(nil, s.Reason))
	}
	shown = expr.SetKey(shown, "createTime", strconv.AppendInt(nil, int64(s.Created), 10))
	shown = expr.SetKey(shown, "updatedTime", strconv.AppendInt(nil, int64(s.Updated), 10))
	if next := v.NextRun(s.Name, a.deps.Upcoming); next > 0 {
		shown = expr.SetKey(shown, "nextRunTime", strconv.AppendInt(nil, int64(next), 10))
	}
	return shown
}

// schedules gives those that are wanted, by name.
func (a *API) schedules(c *call, wanted func(*fsm.ScheduleInfo) bool) ([]Payload, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	all, size := []Payload{}, 0
	for s := range v.Schedules("") {
		if wanted(&s) {
			size += len(s.Source)
			if err := a.deps.Views.Reserve(c.ctx, size); err != nil {
				return nil, err
			}
			all = append(all, a.showSchedule(v, &s))
		}
	}
	return all, nil
}

func (a *API) listSchedules(c *call) (any, error) {
	name := c.text("workflowName")
	return a.schedules(c, func(s *fsm.ScheduleInfo) bool {
		return name == "" || s.Parsed.Start != nil && s.Parsed.Start.Name == name
	})
}

func (a *API) taggedSchedules(c *call) (any, error) {
	key, value, _ := strings.Cut(c.text("tag"), ":")
	return a.schedules(c, func(s *fsm.ScheduleInfo) bool {
		return len(withoutTags(tagsOf(s.Source), []Tag{{Key: key, Value: Text(value)}})) < len(tagsOf(s.Source))
	})
}

func (a *API) searchSchedules(c *call) (any, error) {
	q := c.page()
	if name := c.text("workflowName"); name != "" {
		q.Where = both(q.Where, "workflowName IN "+quotedList([]string{name}))
	}
	if part := c.text("scheduleName"); part != "" {
		quoted := quotedList([]string{part})
		q.Where = both(q.Where, "scheduleName = '*"+quoted[2:len(quoted)-2]+"*'")
	}
	if paused, given := c.flags["paused"]; given {
		q.Where = both(q.Where, "paused = "+strconv.FormatBool(paused))
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	found, total, err := v.SearchSchedules(q)
	found = shown(c, found)
	r := a.newPage(c, total)
	for i := 0; i < len(found) && err == nil; i++ {
		err = r.add(a.showSchedule(v, &found[i]))
	}
	return r.end("]}"), err
}

// page says which page of what a search for schedules or their runs is to give.
func (c *call) page() fsm.Query {
	return fsm.Query{Text: c.text("freeText"), Sort: strings.Join(c.list("sort"), "|"), Start: int(c.number("start")), Limit: int(c.number("size"))}
}

func (a *API) getSchedule(c *call) (any, error) {
	s, v, err := a.schedule(c)
	if err != nil {
		return nil, err
	}
	return a.showSchedule(v, &s), nil
}

// schedule gives the schedule that the path names.
func (a *API) schedule(c *call) (fsm.ScheduleInfo, fsm.View, error) {
	v, err := a.view(c)
	if err != nil {
		return fsm.ScheduleInfo{}, v, err
	}
	s, ok := v.Schedule(c.path["name"])
	if !ok {
		return s, v, notFound("Schedule '" + c.path["name"] + "' not found")
	}
	return s, v, nil
}

func (a *API) deleteSchedule(c *call) (any, error) {
	_, err := a.change(c, &fsm.DeleteSchedule{Name: c.path["name"]})
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && rejected.Code == fsm.NotFound {
		err = nil // clients clean up what may not be there, and Conductor lets them
	}
	return empty{}, err
}

func (a *API) pauseSchedule(c *call, name, reason string) error {
	_, err := a.change(c, &fsm.PauseSchedule{Name: name, Reason: reason})
	return err
}

// resumeSchedule says of a schedule that is not paused that it is not found, as Conductor
// does.
func (a *API) resumeSchedule(c *call, name string) error {
	_, err := a.change(c, &fsm.ResumeSchedule{Name: name})
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && rejected.Code == fsm.Conflict {
		return notFound(rejected.ConductorMessage())
	}
	return err
}

// nextFewSchedules tells the next times of an expression that need not be registered.
func (a *API) nextFewSchedules(c *call) (any, error) {
	preview, err := encode(map[string]any{
		"name": "preview", "cronExpression": c.text("cronExpression"), "zoneId": c.text("zoneId"), "scheduleStartTime": c.number("scheduleStartTime"),
		"scheduleEndTime": c.number("scheduleEndTime"), "startWorkflowRequest": map[string]string{"name": "preview"},
	})
	if err != nil {
		return nil, err
	}
	parsed, err := a.readSchedule(c, preview)
	if err != nil {
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	after := max(v.Time(), fsm.Millis(time.Now().UnixMilli()))
	next, err := a.deps.Upcoming(v, parsed, after, int(min(c.number("limit"), maxPreview)))
	if err != nil {
		return nil, badRequest("cronExpression: " + err.Error())
	}
	times := []int64{}
	for _, o := range next {
		times = append(times, int64(o.At))
	}
	return times, nil
}

// ScheduleExecution is a run of a schedule.
type ScheduleExecution struct {
	ExecutionID          string  `json:"executionId"`
	ScheduleName         string  `json:"scheduleName"`
	ScheduledTime        int64   `json:"scheduledTime"`
	ExecutionTime        int64   `json:"executionTime"`
	WorkflowName         string  `json:"workflowName"`
	WorkflowID           string  `json:"workflowId,omitempty"`
	Reason               string  `json:"reason,omitempty"`
	StartWorkflowRequest Payload `json:"startWorkflowRequest,omitempty"`
	State                string  `json:"state"` // EXECUTED or FAILED
	ZoneID               string  `json:"zoneId"`
}

func (a *API) searchRuns(c *call) (any, error) {
	q := c.page()
	q.Where = runsAsked(c.text("query"))
	if strings.EqualFold(q.Sort, "ASC") || strings.EqualFold(q.Sort, "DESC") {
		q.Sort = "scheduledTime:" + q.Sort
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	found, total, err := v.SearchRuns(q)
	found = shown(c, found)
	r := a.newPage(c, total)
	for i := 0; i < len(found) && err == nil; i++ {
		x := &found[i]
		run := ScheduleExecution{ExecutionID: x.ID.String(), ScheduleName: x.Schedule.Name, ScheduledTime: int64(x.At), ExecutionTime: int64(x.Executed),
			Reason: x.Reason, State: x.State.String(), ZoneID: x.Cron[strings.LastIndexByte(x.Cron, ' ')+1:]}
		if x.Schedule.Start != nil {
			run.WorkflowName, run.StartWorkflowRequest = x.Schedule.Start.Name, x.Schedule.Start.Source
		}
		if !x.Exec.IsZero() {
			run.WorkflowID = x.Exec.String()
		}
		if !r.fit(len(run.StartWorkflowRequest)) {
			run.StartWorkflowRequest = ifSmall(run.StartWorkflowRequest)
		}
		err = r.add(run)
	}
	return r.end("]}"), err
}

// runsAsked is a query as clients send it: they ask for all with a *, and for the runs of one
// schedule by its bare name.
func runsAsked(query string) string {
	query = strings.TrimSpace(query)
	operator := func(word string) bool {
		return slices.Contains([]string{"IS", "IN", "BETWEEN", "STARTS_WITH"}, strings.ToUpper(word))
	}
	switch bare := !strings.ContainsAny(query, "=<>!()'\"") && !slices.ContainsFunc(strings.Fields(query), operator); {
	case query == "*":
		return ""
	case query != "" && bare:
		return "scheduleName IN " + quotedList([]string{query})
	}
	return query
}

func (a *API) pauseSchedules(c *call, names []string) (any, error) {
	return a.eachSchedule(names, func(name string) error { return a.pauseSchedule(c, name, "") })
}

func (a *API) resumeSchedules(c *call, names []string) (any, error) {
	return a.eachSchedule(names, func(name string) error { return a.resumeSchedule(c, name) })
}

// abreast is how many schedules are changed at the same time, so that they share entries.
const abreast = 32

// eachSchedule does the same to several schedules.
func (a *API) eachSchedule(names []string, do func(name string) error) (BulkResponse, error) {
	if len(names) > fsm.MaxSchedules {
		return BulkResponse{}, badRequest("at most " + strconv.Itoa(fsm.MaxSchedules) + " names are allowed")
	}
	told := BulkResponse{BulkErrorResults: map[string]string{}, BulkSuccessfulResults: []string{}, Message: "Bulk Request has been processed."}
	failed := make([]error, len(names))
	room := make(chan struct{}, abreast)
	var under sync.WaitGroup
	for i, name := range names {
		room <- struct{}{}
		under.Go(func() {
			failed[i] = do(name)
			<-room
		})
	}
	under.Wait()
	for i, name := range names {
		if failed[i] == nil {
			told.BulkSuccessfulResults = append(told.BulkSuccessfulResults, name)
			continue
		}
		if body, _ := a.failure(failed[i]); body.Status >= http.StatusInternalServerError {
			return told, failed[i]
		}
		told.BulkErrorResults[name] = a.words(failed[i])
	}
	return told, nil
}

// SchedulerState says what became of all schedules.
type SchedulerState struct {
	Status    string `json:"status"`
	Schedules int    `json:"schedules"` // that it was done to
}

// allPaused is the reason of schedules that version 1 paused all at once, each by itself.
const allPaused = "all schedules are paused"

func running(s *fsm.ScheduleInfo) bool { return !s.Paused }

func (a *API) pauseScheduler(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	if v.Version() < fsm.Version2 {
		return a.allSchedules(c, running, func(name string) error { return a.pauseSchedule(c, name, allPaused) })
	}
	if _, err := a.change(c, &fsm.HoldSchedules{Hold: true}); err != nil {
		return nil, err
	}
	return a.requeueScheduler(c)
}

func (a *API) resumeScheduler(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	if !v.SchedulesHeld() {
		return a.allSchedules(c, func(s *fsm.ScheduleInfo) bool { return s.Paused && s.Reason == allPaused },
			func(name string) error { return a.resumeSchedule(c, name) })
	}
	if _, err := a.change(c, &fsm.HoldSchedules{}); err != nil {
		return nil, err
	}
	return a.requeueScheduler(c)
}

func (a *API) requeueScheduler(c *call) (any, error) {
	return a.allSchedules(c, running, func(string) error { return nil })
}

func (a *API) allSchedules(c *call, wanted func(*fsm.ScheduleInfo) bool, do func(name string) error) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	var names []string
	for s := range v.Schedules("") {
		if wanted(&s) {
			names = append(names, s.Name)
		}
	}
	told, err := a.eachSchedule(names, do)
	return SchedulerState{Status: "done", Schedules: len(told.BulkSuccessfulResults)}, err
}
