package workload

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// boundedCommands gives the reasons why the workload does not flood the cluster with the remaining commands.
var boundedCommands = map[string]string{
	"ResumeExecution TerminateExecution CancelExecution CompensateExecution Decide": "they have no payload",
	"FinishJob AnswerCondition AnswerSchemaCheck ResolveKeys":                       "only the cluster sends them, for accepted work",
	"PutWebhook PutListener PutIntegration PutProvider":                             "they configure external systems, and their number is limited",
	"PutToken AdmitMember AcceptLoss SetRetention PutPolicy HoldKey":                "they store small settings of an operator",
	"PutAccount IssueToken PutRole PutBinding":                                      "they store small access rules",
}

func TestPressureCoversEveryCommandThatGrowsState(t *testing.T) {
	var names []string
	for _, s := range sources {
		names = append(names, strings.Fields(s.commands)...)
	}
	for list := range boundedCommands {
		names = append(names, strings.Fields(list)...)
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
			t.Errorf("%s grows State: add it to sources, or to boundedCommands with a reason", name)
		}
	}
}
