package conductor

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

func schemaRoutes() []route {
	return []route{
		{method: "POST", path: "/schema", about: "Create or replace schemas", query: []param{flag("newVersion", false)},
			does: reads((*API).putSchemas)},
		{method: "GET", path: "/schema", about: "List all versions of all schemas; with short, the schema data is omitted",
			query: []param{flag("short", false)}, does: does((*API).listSchemas), tells: []Payload{}},
		{method: "GET", path: "/schema/{name}", about: "Get the latest version of a schema", does: does((*API).getSchema), tells: Payload{}},
		{method: "GET", path: "/schema/{name}/{version}", about: "Get a version of a schema", does: does((*API).getSchema), tells: Payload{}},
		{method: "DELETE", path: "/schema/{name}", about: "Delete all versions of a schema", does: does((*API).deleteSchema)},
		{method: "DELETE", path: "/schema/{name}/{version}", about: "Delete a version of a schema", does: does((*API).deleteSchema)},
	}
}

// putSchemas registers schemas. All are looked at before the first is registered.
func (a *API) putSchemas(c *call, sources OneOrMany) (any, error) {
	for i, source := range sources {
		parsed, found := def.ParseSchema(source)
		if parsed != nil {
			var err error
			if found, err = a.deps.Changes.Faults(c.ctx, parsed.Programs()); err != nil {
				return nil, err
			}
		}
		if len(found) > 0 {
			return nil, fsm.Invalid(within(i, len(sources), found))
		}
	}
	for _, source := range sources {
		if _, err := a.change(c, &fsm.PutSchema{Source: source, NewVersion: c.flag("newVersion")}); err != nil {
			return nil, err
		}
	}
	return empty{}, nil
}

func showSchema(s *fsm.SchemaInfo) Payload {
	return dated(fill(s.Source, member{"version", strconv.Itoa(int(s.Version))}), s.Created, s.Updated)
}

func (a *API) listSchemas(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	all := []Payload{}
	for s := range v.Schemas() {
		shown := showSchema(&s)
		if c.flag("short") {
			shown = without(shown, "data")
		}
		all = append(all, shown)
	}
	return all, nil
}

// versionInPath gives the version that the path names, 0 when it names none.
func (c *call) versionInPath() (int32, error) {
	text, given := c.path["version"]
	if !given {
		return 0, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return 0, badRequest("version: found " + strconv.Quote(text) + ", want an integer from 0")
	}
	return int32(n), nil
}

func (a *API) getSchema(c *call) (any, error) {
	version, err := c.versionInPath()
	if err != nil {
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	s, ok := v.Schema(c.path["name"], version)
	if !ok {
		return nil, notFound("No such schema found by name: " + c.path["name"] + ", version: " + shownVersion(version))
	}
	return showSchema(&s), nil
}

func (a *API) deleteSchema(c *call) (any, error) {
	version, err := c.versionInPath()
	if err != nil {
		return nil, err
	}
	_, err = a.change(c, &fsm.DeleteSchema{Name: c.path["name"], Version: version})
	return empty{}, err
}
