package main

import (
	"github.com/pawlhq/pawl/docs"
	"github.com/pawlhq/pawl/docs/manual"
)

// builtInManual is what the nodes of this process serve at /docs.
var builtInManual = manual.New(docs.Files)
