package conductor

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// VersionSummary names one version of a definition.
type VersionSummary struct {
	Name       string `json:"name"`
	Version    int32  `json:"version"`
	CreateTime int64  `json:"createTime"`
	UpdateTime int64  `json:"updateTime"`
}

func metadataRoutes() []route {
	return []route{
		{method: "POST", path: "/metadata/workflow", about: "Register a workflow definition",
			query: []param{flag("overwrite", false), flag("newVersion", false)}, does: reads((*API).createDefinition)},
		{method: "PUT", path: "/metadata/workflow", about: "Register or replace workflow definitions",
			query: []param{flag("overwrite", true), flag("newVersion", false)}, does: reads((*API).putDefinitions), tells: BulkResponse{}},
		{method: "POST", path: "/metadata/workflow/validate", about: "Validate a workflow definition",
			does: reads((*API).validateDefinition)},
		{method: "GET", path: "/metadata/workflow", about: "List all versions of all workflow definitions",
			query: []param{text("name"), flag("short", false)}, does: does((*API).listDefinitions), tells: []Payload{}},
		{method: "GET", path: "/metadata/workflow/latest-versions", about: "List the latest version of each workflow definition",
			does: does((*API).latestDefinitions), tells: []Payload{}},
		{method: "GET", path: "/metadata/workflow/names", about: "List the names of workflow definitions", does: does((*API).definitionNames), tells: []string{}},
		{method: "GET", path: "/metadata/workflow/names-and-versions", about: "List the versions of each workflow definition",
			does: does((*API).definitionVersions), tells: map[string][]VersionSummary{}},
		{method: "GET", path: "/metadata/workflow/{name}/versions", about: "List the versions of a workflow definition",
			does: does((*API).versionsOf), tells: []VersionSummary{}},
		{method: "GET", path: "/metadata/workflow/{name}", about: "Get a workflow definition",
			query: []param{number("version", 0, 0, 1<<31-1)}, does: does((*API).getDefinition), tells: Payload{}},
		{method: "DELETE", path: "/metadata/workflow/{name}/{version}", about: "Delete a version of a workflow definition",
			does: does((*API).deleteDefinition)},
		{method: "GET", path: "/metadata/workflow/{name}/rate-limit", about: "Get the rate limit of a workflow definition", does: does((*API).getRateLimit), tells: Payload{}},
		{method: "PUT", path: "/metadata/workflow/{name}/rate-limit", about: "Set the rate limit of the latest version of a workflow definition",
			does: reads((*API).putRateLimit)},
		{method: "DELETE", path: "/metadata/workflow/{name}/rate-limit", about: "Remove the rate limit from the latest version of a workflow definition",
			does: does(func(a *API, c *call) (any, error) { return a.putRateLimit(c, nil) })},
		{method: "POST", path: "/metadata/taskdefs", about: "Register task types", does: reads((*API).createTaskTypes)},
		{method: "PUT", path: "/metadata/taskdefs", about: "Register or replace a task type", does: reads((*API).createTaskTypes)},
		{method: "GET", path: "/metadata/taskdefs", about: "List all task types", does: does((*API).listTaskTypes), tells: []Payload{}},
		{method: "GET", path: "/metadata/taskdefs/{taskType}", about: "Get a task type", does: does((*API).getTaskType), tells: Payload{}},
		{method: "DELETE", path: "/metadata/taskdefs/{taskType}", about: "Delete a task type", does: does((*API).deleteTaskType)},
	}
}

// define registers a definition after its scripts have been looked at, as it is or with the
// number behind the latest one of its name.
func (a *API) define(c *call, source []byte, overwrite bool) error {
	v, err := a.view(c)
	if err != nil {
		return err
	}
	if latest, ok := v.Definition(nameOf(source), 0); ok {
		source = keepTags(source, latest.Source)
		if c.flag("newVersion") {
			source = expr.SetKey(source, "version", strconv.AppendInt(nil, int64(latest.Version)+1, 10))
		}
	}
	if err := a.deps.Changes.Parsed(c.ctx, source, false); err != nil {
		return err
	}
	_, err = a.change(c, &fsm.PutDefinition{Source: source, Overwrite: overwrite})
	return err
}

func nameOf(source []byte) string {
	raw, _ := expr.Get(source, "name")
	name, _ := expr.Unquote(raw)
	return name
}

func (a *API) createDefinition(c *call, source Object) (any, error) {
	if !c.flag("overwrite") && !c.flag("newVersion") {
		if err := a.unknown(c, source); err != nil {
			return nil, err
		}
	}
	return empty{}, a.define(c, orEmpty(source), c.flag("overwrite"))
}

// unknown refuses a definition that is there already: the machine would take the same one
// again, and Conductor does not.
func (a *API) unknown(c *call, source []byte) error {
	v, err := a.view(c)
	if err != nil {
		return err
	}
	var version Whole
	if raw, ok := expr.Get(source, "version"); ok {
		_ = version.UnmarshalJSON(raw) // the machine says what is wrong with it
	}
	d, ok := v.Definition(nameOf(source), max(version.int32(), 1))
	if !ok {
		return nil
	}
	return &refusal{status: http.StatusConflict, message: "Workflow with " + d.Name + "." + strconv.Itoa(int(d.Version)) + " already exists!"}
}

// orEmpty lets the machine say what a document without members misses.
func orEmpty(source []byte) []byte {
	if len(source) == 0 {
		return []byte("{}")
	}
	return source
}

func (a *API) putDefinitions(c *call, sources OneOrMany) (any, error) {
	told := BulkResponse{BulkErrorResults: map[string]string{}, BulkSuccessfulResults: []string{}, Message: "Bulk Request has been processed."}
	var first error
	for _, source := range sources {
		err := a.define(c, source, c.flag("overwrite"))
		if err == nil {
			told.BulkSuccessfulResults = append(told.BulkSuccessfulResults, nameOf(source))
			continue
		}
		told.BulkErrorResults[nameOf(source)] = a.words(err)
		if first == nil {
			first = err
		}
	}
	if len(told.BulkSuccessfulResults) == 0 {
		return told, first // clients do not look into an answer that says 200
	}
	return told, nil
}

// words gives an error in one line, with all that is wrong.
func (a *API) words(err error) string {
	body, _ := a.failure(err)
	if len(body.ValidationErrors) == 0 {
		return body.Message
	}
	text := ""
	if body.Message != validation {
		text = body.Message + " "
	}
	for i, p := range body.ValidationErrors {
		if i > 0 {
			text += "; "
		}
		text += p.Path + ": " + p.Message
	}
	return text
}

func (a *API) validateDefinition(c *call, source Object) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	if _, found := v.Compile(orEmpty(source), false); len(found) > 0 {
		return nil, fsm.Invalid(found)
	}
	warnings, err := a.deps.Changes.Warnings(c.ctx, &fsm.PutDefinition{Source: source})
	if err != nil {
		return nil, err
	}
	c.warn(warnings)
	return empty{}, a.deps.Changes.Parsed(c.ctx, source, false)
}

func showRegistered(d *fsm.DefinitionInfo) Payload {
	return dated(showDefinition(d.Source, d.Version), d.Created, d.Updated)
}

// definitions gives all versions that are wanted, by name and version.
func (a *API) definitions(c *call, wanted func(*fsm.DefinitionInfo) bool) ([]fsm.DefinitionInfo, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	var all []fsm.DefinitionInfo
	size := 0
	for d := range v.Definitions() {
		if wanted(&d) {
			all, size = append(all, d), size+len(d.Source)
		}
	}
	return all, a.deps.Views.Reserve(c.ctx, size)
}

func every(*fsm.DefinitionInfo) bool { return true }

func shownDefinitions(all []fsm.DefinitionInfo) []Payload {
	shown := make([]Payload, len(all))
	for i := range all {
		shown[i] = showRegistered(&all[i])
	}
	return shown
}

func (a *API) listDefinitions(c *call) (any, error) {
	name := c.text("name")
	all, err := a.definitions(c, func(d *fsm.DefinitionInfo) bool { return name == "" || d.Name == name })
	return shownDefinitions(all), err
}

func (a *API) latestDefinitions(c *call) (any, error) {
	all, err := a.definitions(c, every)
	latest := all[:0]
	for i := range all {
		if i+1 == len(all) || all[i+1].Name != all[i].Name {
			latest = append(latest, all[i])
		}
	}
	return shownDefinitions(latest), err
}

func (a *API) definitionNames(c *call) (any, error) {
	all, err := a.definitions(c, every)
	found := []string{}
	for i := range all {
		found = append(found, all[i].Name)
	}
	return slices.Compact(found), err
}

func (a *API) definitionVersions(c *call) (any, error) {
	all, err := a.definitions(c, every)
	found := map[string][]VersionSummary{}
	for i := range all {
		found[all[i].Name] = append(found[all[i].Name], summarizeVersion(&all[i]))
	}
	return found, err
}

func summarizeVersion(d *fsm.DefinitionInfo) VersionSummary {
	return VersionSummary{Name: d.Name, Version: d.Version, CreateTime: int64(d.Created), UpdateTime: int64(d.Updated)}
}

func (a *API) versionsOf(c *call) (any, error) {
	all, err := a.definitions(c, func(d *fsm.DefinitionInfo) bool { return d.Name == c.path["name"] })
	found := []VersionSummary{}
	for i := range all {
		found = append(found, summarizeVersion(&all[i]))
	}
	return found, err
}

func (a *API) getDefinition(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	version := int32(c.number("version"))
	d, ok := v.Definition(c.path["name"], version)
	if !ok {
		return nil, noDefinition(c.path["name"], version)
	}
	return showRegistered(&d), nil
}

func (a *API) deleteDefinition(c *call) (any, error) {
	version, err := strconv.ParseInt(c.path["version"], 10, 32)
	if err != nil {
		return nil, badRequest("version: found " + strconv.Quote(c.path["version"]) + ", want an integer")
	}
	_, err = a.change(c, &fsm.DeleteDefinition{Name: c.path["name"], Version: int32(version)})
	return empty{}, err
}

// createTaskTypes registers task types. All are looked at before the first is registered.
func (a *API) createTaskTypes(c *call, sources OneOrMany) (any, error) {
	for i, source := range sources {
		parsed, found := def.ParseTaskType(source)
		if parsed != nil {
			found = parsed.DefaultConflicts
		}
		faults, err := a.deps.Changes.Faults(c.ctx, def.ShapeTaskType.Programs(source))
		if err != nil {
			return nil, err
		}
		if found = slices.Concat(found, def.NameProblems(nameOf(source)), faults); len(found) > 0 {
			return nil, fsm.Invalid(within(i, len(sources), found))
		}
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		if t, ok := v.TaskType(nameOf(source)); ok {
			source = keepTags(source, t.Source)
		}
		if _, err := a.change(c, &fsm.PutTaskType{Source: source}); err != nil {
			return nil, err
		}
	}
	return empty{}, nil
}

func showRegisteredType(t *fsm.TaskTypeInfo) Payload {
	return dated(def.StrictTaskType(t.Source), t.Created, t.Updated)
}

func (a *API) listTaskTypes(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	all := []Payload{}
	for t := range v.TaskTypes() {
		all = append(all, showRegisteredType(&t))
	}
	return all, nil
}

func (a *API) getTaskType(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	t, ok := v.TaskType(c.path["taskType"])
	if !ok {
		return nil, notFound("No such taskType found by name: " + c.path["taskType"])
	}
	return showRegisteredType(&t), nil
}

func (a *API) deleteTaskType(c *call) (any, error) {
	_, err := a.change(c, &fsm.DeleteTaskType{Name: c.path["taskType"]})
	return empty{}, err
}

func (a *API) getRateLimit(c *call) (any, error) {
	source, err := a.newestDefinition(c)
	if err != nil {
		return nil, err
	}
	limit, ok := expr.Get(source, "rateLimitConfig")
	if !ok || expr.KindOf(limit) != expr.Map {
		return nil, notFound("Workflow " + c.path["name"] + " has no rate limit")
	}
	return Payload(limit), nil
}

func (a *API) putRateLimit(c *call, limit Object) (any, error) {
	source, err := a.newestDefinition(c)
	if err != nil {
		return nil, err
	}
	if source = without(source, "rateLimitConfig"); len(limit) > 0 {
		source = expr.SetKey(source, "rateLimitConfig", limit)
	}
	_, err = a.change(c, putNewest(source))
	return empty{}, err
}
