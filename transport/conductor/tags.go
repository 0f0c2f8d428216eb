package conductor

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
)

// Tag marks a definition for people, and lives in the definition itself. It has no effect, but
// for one of the type RATE_LIMIT: that bounds how many workflows of the definition run at a
// time, by its value.
type Tag struct {
	Key   string `json:"key"`
	Value Text   `json:"value"`
	Type  string `json:"type,omitempty"`
}

func tagRoutes() []route {
	routes := []route{{method: "GET", path: "/metadata/tags", about: "List all tags", does: does((*API).allTags), tells: []Tag{}}}
	for _, of := range []struct {
		path string
		doc  tagged
	}{
		{"/metadata/workflow/{name}/tags", tagged{(*API).newestDefinition, putNewest, true}}, {"/metadata/task/{name}/tags", tagged{(*API).taskType, putTaskType, false}},
		{"/scheduler/schedules/{name}/tags", tagged{(*API).scheduleSource, putScheduleAgain, false}}, {"/event/{name}/tags", tagged{(*API).handlerSource, putHandlerAgain, false}},
	} {
		change := func(how func(old, given []Tag) []Tag) action {
			return reads(func(a *API, c *call, tags OneOrMany) (any, error) { return empty{}, a.tag(c, of.doc, tags, how) })
		}
		routes = append(routes,
			route{method: "GET", path: of.path, about: "Get the tags of a definition", tells: []Tag{},
				does: does(func(a *API, c *call) (any, error) {
					source, err := of.doc.get(a, c)
					return tagsOf(source), err
				})},
			route{method: "POST", path: of.path, about: "Add tags to a definition", does: change(withTags)},
			route{method: "PUT", path: of.path, about: "Replace the tags of a definition", does: change(func(_, given []Tag) []Tag { return given })},
			route{method: "DELETE", path: of.path, about: "Remove tags from a definition", does: change(withoutTags)})
	}
	return routes
}

// tagged is a kind of document that has tags.
type tagged struct {
	get func(*API, *call) ([]byte, error)
	put func(source []byte) fsm.Body
	// limits says that a tag can bound what runs of the document.
	limits bool
}

const rateLimitTag = "RATE_LIMIT"

// limited gives a definition the limit that its tags say, and takes away the one that those
// before said.
func limited(source []byte, old, now []Tag) ([]byte, error) {
	limits := func(t Tag) bool { return t.Type == rateLimitTag }
	if i := slices.IndexFunc(now, limits); i >= 0 {
		most, err := strconv.ParseInt(string(now[i].Value), 10, 32)
		if err != nil || most < 1 {
			return nil, badRequest("value: found " + strconv.Quote(string(now[i].Value)) + " for the rate limit, want the maximum number of concurrent workflows")
		}
		limit, err := encode(map[string]any{"rateLimitKey": nameOf(source), "concurrentExecLimit": most})
		return expr.SetKey(source, "rateLimitConfig", limit), err
	}
	if slices.ContainsFunc(old, limits) {
		return without(source, "rateLimitConfig"), nil
	}
	return source, nil
}

// keepTags gives a document that is registered the tags that the one before it has: they
// are of the name. Those that it brings along take their place, unless it says otherwise.
func keepTags(source, before []byte) []byte {
	old := tagsOf(before)
	_, given := expr.Get(source, "tags")
	overwrite, _ := expr.Get(source, "overwriteTags")
	if len(old) == 0 || given && string(overwrite) != "false" {
		return source
	}
	raw, err := encode(withTags(old, tagsOf(source)))
	if err != nil {
		return source
	}
	return expr.SetKey(source, "tags", raw)
}

func (a *API) newestDefinition(c *call) ([]byte, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	d, ok := v.Definition(c.path["name"], 0)
	if !ok {
		return nil, noDefinition(c.path["name"], 0)
	}
	return d.Source, nil
}

func putNewest(source []byte) fsm.Body { return &fsm.PutDefinition{Source: source, Overwrite: true} }

func (a *API) taskType(c *call) ([]byte, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	t, ok := v.TaskType(c.path["name"])
	if !ok {
		return nil, notFound("No such taskType found by name: " + c.path["name"])
	}
	return t.Source, nil
}

func putTaskType(source []byte) fsm.Body { return &fsm.PutTaskType{Source: source} }

func (a *API) scheduleSource(c *call) ([]byte, error) {
	s, _, err := a.schedule(c)
	return s.Source, err
}

func putScheduleAgain(source []byte) fsm.Body { return &fsm.PutSchedule{Source: source} }

func (a *API) handlerSource(c *call) ([]byte, error) {
	h, err := a.handler(c)
	return h.Source, err
}

func putHandlerAgain(source []byte) fsm.Body {
	return &fsm.PutHandler{Source: source, When: fsm.PutReplace}
}

// tag changes the tags of a document.
func (a *API) tag(c *call, doc tagged, given OneOrMany, how func(old, given []Tag) []Tag) error {
	tags := make([]Tag, len(given))
	for i, raw := range given {
		if err := decodeBody(raw, &tags[i]); err != nil {
			return err
		}
		if tags[i].Type == rateLimitTag && !doc.limits {
			return absent("A rate limit tag applies only to workflows: a task type has rateLimitPerFrequency and concurrentExecLimit")
		}
	}
	source, err := doc.get(a, c)
	if err != nil {
		return err
	}
	now := listed(how(tagsOf(source), tags))
	if doc.limits {
		if source, err = limited(source, tagsOf(source), now); err != nil {
			return err
		}
	}
	raw, err := encode(now)
	if err != nil {
		return err
	}
	_, err = a.change(c, doc.put(expr.SetKey(source, "tags", raw)))
	return err
}

func tagsOf(source []byte) []Tag {
	raw, _ := expr.Get(source, "tags")
	var tags []Tag
	_ = json.Unmarshal(raw, &tags) // what is no list of tags is none
	return listed(tags)
}

// same says whether two tags are one for who adds and removes them.
func same(a, b Tag) bool { return a.Key == b.Key && a.Value == b.Value }

func withTags(old, given []Tag) []Tag { return append(withoutTags(old, given), given...) }

func withoutTags(old, given []Tag) []Tag {
	return slices.DeleteFunc(old, func(t Tag) bool {
		return slices.ContainsFunc(given, func(g Tag) bool { return same(t, g) })
	})
}

func (a *API) allTags(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	var all []Tag
	for d := range v.Definitions() {
		all = withTags(all, tagsOf(d.Source))
	}
	for t := range v.TaskTypes() {
		all = withTags(all, tagsOf(t.Source))
	}
	for s := range v.Schedules("") {
		all = withTags(all, tagsOf(s.Source))
	}
	for h := range v.Handlers("") {
		all = withTags(all, tagsOf(h.Source))
	}
	return listed(all), nil
}
