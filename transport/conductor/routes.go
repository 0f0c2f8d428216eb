package conductor

import (
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
)

// route is one endpoint.
type route struct {
	method string
	// path is below /api. Segments in braces are parameters; one with ... takes the rest of
	// the path, slashes and all.
	path  string
	about string
	query []param
	does  action
	tells any // zero value of the answer, nil for one without a body
	// none is the status of an answer without a body, 200 when it is 0.
	none int
	// changes says of a GET that it changes something, as some of Conductor do: a web page can
	// make any browser send one.
	changes bool
	partly  bool // it may also answer with status 206, of what has not ended
	// absent marks an endpoint that only responds with status 501. It needs no row in the operation table.
	absent bool
	// name is "METHOD /api/path", which newTree sets.
	name string
}

// action is what an endpoint does with the body that it reads.
type action struct {
	body reflect.Type // nil when it reads none
	do   func(a *API, c *call) (any, error)
}

// does makes the action of an endpoint that reads no body.
func does(do func(a *API, c *call) (any, error)) action {
	return action{do: func(a *API, c *call) (any, error) {
		defer c.begin()()
		return do(a, c)
	}}
}

// reads makes the action of an endpoint that reads a B.
func reads[B any](do func(a *API, c *call, body B) (any, error)) action {
	return action{body: reflect.TypeFor[B](), do: func(a *API, c *call) (any, error) {
		var body B
		if err := c.read(&body); err != nil {
			return nil, err
		}
		defer c.begin()()
		return do(a, c, body)
	}}
}

// table lists all endpoints, noun by noun.
func table() []route {
	return slices.Concat(taskRoutes(), logRoutes(), queueRoutes(), pollDataRoutes(),
		workflowRoutes(), correlatedRoutes(), startRoutes(), verbRoutes(), executeRoutes(), bulkRoutes(), searchRoutes(), trialRoutes(),
		metadataRoutes(), tagRoutes(), scheduleRoutes(), eventRoutes(), schemaRoutes(), webhookRoutes(),
		tokenRoutes(), applicationRoutes(), accessKeyRoutes(), grantRoutes(),
		settingRoutes(), adminRoutes(), metricRoutes(), pageRoutes(), absentRoutes())
}

// Operations returns the names of all implemented routes, in the form "METHOD /api/path".
func Operations() (names []string) {
	routes := table()
	newTree(routes)
	for i := range routes {
		if !routes[i].absent {
			names = append(names, routes[i].name)
		}
	}
	return names
}

// tree finds the route of a path. A segment that is written out comes before one that is
// a parameter, wherever it stands, and that before one that takes the rest.
type tree struct {
	routes map[string]*route // by method, of paths that end here
	next   map[string]*tree
	any    *tree
	rest   *tree
}

func newTree(routes []route) *tree {
	root := &tree{}
	for i := range routes {
		routes[i].name = routes[i].method + " /api" + routes[i].path
		at := root
		for _, segment := range segments(routes[i].path) {
			at = at.child(segment)
		}
		if at.routes == nil {
			at.routes = map[string]*route{}
		}
		if at.routes[routes[i].method] != nil {
			panic("conductor: two routes for " + routes[i].method + " " + routes[i].path)
		}
		at.routes[routes[i].method] = &routes[i]
	}
	return root
}

func (t *tree) child(segment string) *tree {
	switch {
	case takesRest(segment):
		if t.rest == nil {
			t.rest = &tree{}
		}
		return t.rest
	case segment[0] == '{':
		if t.any == nil {
			t.any = &tree{}
		}
		return t.any
	}
	if t.next == nil {
		t.next = map[string]*tree{}
	}
	if t.next[segment] == nil {
		t.next[segment] = &tree{}
	}
	return t.next[segment]
}

func takesRest(segment string) bool { return strings.HasSuffix(segment, "...}") }

// find gives the route of a method and path. Without one, allowed lists the methods that
// the path has, none when there is no such path.
func (t *tree) find(method string, path []string) (r *route, allowed []string) {
	if len(path) == 0 {
		if r = t.routes[method]; r != nil {
			return r, nil
		}
		for m := range t.routes {
			allowed = append(allowed, m)
		}
		return nil, allowed
	}
	if next := t.next[path[0]]; next != nil {
		if r, allowed = next.find(method, path[1:]); r != nil {
			return r, nil
		}
	}
	if t.any != nil {
		var more []string
		if r, more = t.any.find(method, path[1:]); r != nil {
			return r, nil
		}
		allowed = append(allowed, more...)
	}
	if t.rest != nil {
		r, more := t.rest.find(method, nil)
		return r, append(allowed, more...)
	}
	return nil, allowed
}

// segments cuts a path. Doubled and closing slashes are passed over, as some clients
// write them after their base address.
func segments(path string) []string {
	return slices.DeleteFunc(strings.Split(path, "/"), func(s string) bool { return s == "" })
}

// bind gives the parameters in the path of a route that was found for it.
func (r *route) bind(path []string) map[string]string {
	values := map[string]string{}
	for i, segment := range segments(r.path) {
		switch {
		case takesRest(segment):
			values[parameterName(segment)] = strings.Join(path[i:], "/")
		case segment[0] == '{':
			values[parameterName(segment)] = path[i]
		}
	}
	return values
}

// parameterName is the name in a segment that is a parameter.
func parameterName(segment string) string { return strings.Trim(segment, "{.}") }

// unescaped gives the segments of the path below /api as their names were written.
func unescaped(u *url.URL) ([]string, error) {
	path := segments(strings.TrimPrefix(u.EscapedPath(), "/api/"))
	for i, segment := range path {
		name, err := url.PathUnescape(segment)
		if err != nil {
			return nil, badRequest("path: " + err.Error())
		}
		path[i] = name
	}
	return path, nil
}

// methodOf takes a HEAD as the GET that it is the beginning of.
func methodOf(r *http.Request) string {
	if r.Method == http.MethodHead {
		return http.MethodGet
	}
	return r.Method
}
