// Package docs holds the pages and pictures of the manual, for the program to serve. Only the
// program imports it: whatever does is compiled again when a page changes.
package docs

import "embed"

// Files are the pages in Markdown and the pictures, by their paths below this folder.
//
//go:embed *.md */*.md images
var Files embed.FS
