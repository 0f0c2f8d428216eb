package conductor

import (
	"html"
	"strings"
)

// page is an answer for people.
type page string

func pageRoutes() []route {
	return []route{
		{method: "GET", path: "/swagger-ui/{page...}", about: "List the endpoints as an HTML page", does: does((*API).endpoints), tells: page("")},
		{method: "GET", path: "/swagger-ui", about: "List the endpoints as an HTML page", does: does((*API).endpoints), tells: page("")},
	}
}

func (a *API) endpoints(*call) (any, error) {
	var b strings.Builder
	b.WriteString("<!doctype html><meta charset=utf-8><title>Conductor's REST API</title>" +
		"<style>body{font:15px sans-serif;margin:2em}td{padding:.2em 1em .2em 0;vertical-align:top}</style>" +
		"<h1>Conductor's REST API</h1><p>The OpenAPI document is at <a href=/api-docs>/api-docs</a>.<table>")
	for i := range a.routes {
		r := &a.routes[i]
		b.WriteString("\n<tr><td>" + r.method + "<td><code>" + html.EscapeString("/api"+strings.ReplaceAll(r.path, "...}", "}")) +
			"</code><td>" + html.EscapeString(r.about))
	}
	b.WriteString("\n</table>\n")
	return page(b.String()), nil
}
