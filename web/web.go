// Package web serves the console, a single page that uses only the cluster's public API. Its sources are in src. make
// console builds dist from them, and dist is committed, so that building Pawl does not need Node.
package web

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

//go:embed dist
var dist embed.FS

// policy allows the page only to run its own script and call its own node. It allows no trusted types, so
// the script cannot turn text into markup.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// sections are the first path segments of the routes in src/routes.tsx. Other paths return 404, as API
// clients with a wrong URL expect.
var sections = []string{
	"executions", "tasks", "entities", "definitions", "task-types", "schemas", "editor", "deployments", "queues", "policies",
	"schedules", "events", "inbox", "integrations", "secrets", "cluster", "access", "audit", "login",
	// The paths of Conductor's UI.
	"execution", "search", "workflowDef", "workflowDefs", "taskDef", "taskDefs", "taskQueue",
	"eventHandlerDef", "scheduler",
}

// Mount passes each path of the console, with its handler, to a function like http.ServeMux.Handle.
func Mount(handle func(pattern string, h http.Handler)) {
	page := file("index.html", "text/html")
	handle("GET /{$}", page)
	for _, section := range sections {
		handle("GET /"+section, page)
		handle("GET /"+section+"/", page)
	}
	for name, mediaType := range map[string]string{
		"assets/console.js": "text/javascript", "assets/console.css": "text/css",
		"assets/codemirror.js": "text/javascript", "assets/access.js": "text/javascript", "assets/policies.js": "text/javascript",
		"assets/pages.js": "text/javascript", "assets/yaml.js": "text/javascript", "assets/registry.js": "text/javascript",
		"assets/namespaces.js": "text/javascript", "assets/list.js": "text/javascript",
		"assets/licenses.txt": "text/plain", "icon.svg": "image/svg+xml",
	} {
		handle("GET /"+name, file(name, mediaType))
	}
	// The page asks which nodes it may kill. The list is empty unless pawl dev mounts "GET /dev/state",
	// which is the more specific pattern.
	handle("/dev/state", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"nodes":[]}`)
	}))
}

// file serves a file from dist, and compresses it on the first request.
func file(name, mediaType string) http.HandlerFunc {
	content := sync.OnceValue(func() encoded { return encode(name) })
	return func(w http.ResponseWriter, r *http.Request) {
		c, h := content(), w.Header()
		h.Set("Content-Type", mediaType+"; charset=utf-8")
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-cache")
		h.Set("Vary", "Accept-Encoding")
		h.Set("ETag", c.tag)
		body := c.plain
		if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			h.Set("Content-Encoding", "gzip")
			body = c.gzipped
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(body))
	}
}

type encoded struct {
	plain, gzipped []byte
	tag            string
}

func encode(name string) encoded {
	plain, err := dist.ReadFile("dist/" + name)
	if err != nil {
		panic(err) // the names are constants
	}
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = z.Write(plain) // writes to a buffer cannot fail
	_ = z.Close()
	return encoded{plain, b.Bytes(), fmt.Sprintf(`W/"%.8x"`, sha256.Sum256(plain))}
}
