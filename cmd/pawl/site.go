package main

import (
	"net/http"

	"github.com/pawlhq/pawl/docs"
	"github.com/pawlhq/pawl/docs/manual"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/web"
)

// mountSite registers a node's handlers for browsers: the console and the manual.
func mountSite(handle func(pattern string, h http.Handler)) {
	web.Mount(func(pattern string, h http.Handler) { handle(pattern, server.ConsoleFile(h)) })
	handle("GET /docs/", manual.New(docs.Files))
}
