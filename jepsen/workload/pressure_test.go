package workload

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// exemptCommands lists the commands that no client of a healthy cluster can cause, with the reasons.
var exemptCommands = map[string]string{
	"AdmitMember":     "only a node that joins the cluster causes it",
	"StartReplay":     "its job has no payload, and is deleted within 70 seconds",
	"CreateNamespace": "at most 64 namespaces exist, and each begins empty",
	"AcceptLoss":      "a node proposes it only after all copies of some archived history are lost",
}

func TestPressureCoversEveryCommandThatGrowsState(t *testing.T) {
	var names []string
	for _, s := range sources {
		names = append(names, strings.Fields(s.commands)...)
	}
	for name := range exemptCommands {
		names = append(names, name)
	}
	commands := fsm.CommandTypes()
	for _, name := range names {
		if b := commands[name]; b == nil || !fsm.MayGrow(b) {
			t.Errorf("%s is listed twice, or is not a command that grows State", name)
		}
		delete(commands, name)
	}
	for name, b := range commands {
		if fsm.MayGrow(b) {
			t.Errorf("%s grows State: add it to sources, or to exemptCommands with a reason", name)
		}
	}
}
