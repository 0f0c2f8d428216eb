package main

import "testing"

func TestPromptNamesTheNamespace(t *testing.T) {
	d := newDesk(t)
	d.want(0, "namespace create billing")
	d.inTerminal(t, 0, "import conductor --from http://$node/api -n billing", "y\n", "in namespace billing, register")
	d.want(0, "definition list -n billing", "waits")
}
