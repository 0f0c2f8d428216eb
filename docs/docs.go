// Package docs embeds the pages and images of the manual, so that the binary can serve them. Only the pawl
// command imports it, because every importer is recompiled when a page changes.
package docs

import "embed"

// Files holds the Markdown pages and the images, by their paths relative to this directory.
//
//go:embed *.md */*.md images
var Files embed.FS
