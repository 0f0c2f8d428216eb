package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxHints limits the commands that one response suggests.
const maxHints = 3

// hints collects useful follow-up commands. Each can be run without changes.
type hints struct {
	cmd   *cobra.Command
	lines []string
}

// hintSource is a result that a command defines itself, and that suggests its own follow-up commands.
type hintSource interface {
	AddHints(h *hints)
}

// plainWord matches a word that needs no shell quoting.
var plainWord = regexp.MustCompile(`^[\pL\pM\pN_./:,@+=-]+$`)

// add suggests a command with arguments, for the same cluster as the command that just ran.
func (h *hints) add(command string, args ...string) {
	line := "pawl " + command
	for _, name := range h.connectionFlags() {
		if f := h.cmd.Flag(name); f != nil && f.Changed && !strings.HasSuffix(command, "--help") && command != "dev" {
			line += " --" + name + " " + shellWord(f.Value.String())
		}
	}
	if slices.ContainsFunc(args, func(a string) bool { return len(a) > 1 && a[0] == '-' }) {
		line += " --"
	}
	for _, a := range args {
		line += " " + shellWord(a)
	}
	if len(h.lines) < maxHints && !slices.Contains(h.lines, line) {
		h.lines = append(h.lines, line)
	}
}

// connectionFlags lists the flags that a hint repeats. It never repeats --token.
func (h *hints) connectionFlags() []string {
	if pathOf(h.cmd) == "context set" { // The context stores the credential flags.
		return []string{"address", "context"}
	}
	return append([]string{"address", "context"}, credentialFileFlags...)
}

func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return quoted(s)
}

// attachHints makes every successful command suggest follow-up commands.
func attachHints(g *globals, root *cobra.Command) {
	root.PersistentPostRun = func(cmd *cobra.Command, _ []string) {
		if !g.json() && flagText(cmd, "quiet") != "true" {
			printHints(cmd, nextCommands(cmd, g.answer))
		}
	}
}

// nextCommands derives hints from a command's response, which may be nil, or else from the command line.
func nextCommands(cmd *cobra.Command, answer any) []string {
	h := &hints{cmd: cmd}
	if plan, ok := answer.(*apiv1.DrainPlan); ok {
		h.ofDrain(plan)
	} else if isDryRun(cmd) {
		h.forReal()
	} else if h.ofAnswer(answer); len(h.lines) == 0 {
		h.ofCommand()
	}
	return h.lines
}

// forReal suggests the command of a dry run without that flag, unless the line may hold a secret.
func (h *hints) forReal() {
	line := pathOf(h.cmd)
	if line == "secret put" || line == "import conductor" || flagText(h.cmd, "token") != "" {
		return
	}
	h.add(h.commandWithout(), h.cmd.Flags().Args()...)
}

// commandWithout returns the command and its flags for add, without --dry-run and the omitted flags.
func (h *hints) commandWithout(omitted ...string) string {
	line := pathOf(h.cmd)
	h.cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name == "dry-run" || slices.Contains(omitted, f.Name) || slices.Contains(h.connectionFlags(), f.Name) {
			return
		}
		if h.cmd.Annotations[lookupAnnotation] != "" && (f.Name == "key" || f.Name == "definition") { // the id replaces them
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, v := range values {
			if line += " --" + f.Name; v == "" || v != f.NoOptDefVal {
				line += "=" + shellWord(v)
			}
		}
	})
	return line
}

func (h *hints) ofAnswer(answer any) {
	switch a := answer.(type) {
	case *apiv1.Execution:
		if a.GetFailedCompensations() > 0 && a.GetStatus() >= apiv1.Execution_COMPLETED {
			command := "execution compensate"
			if earlierRoundCompensations(a) > 0 {
				command += " --dry-run"
			}
			h.add(command, a.Id)
		}
		if (a.GetCompensated() || nounOf(h.cmd) == "entity") && hasFailed(a) { // a retry would be refused
			h.add("execution get --tasks", a.Id)
			h.add("execution restart", a.Id)
			return
		}
		if a.GetSupersededBy() != "" {
			h.add("execution get", a.SupersededBy)
		}
		h.ofExecution(a)
	case interface{ GetExecution() *apiv1.Execution }:
		h.ofAnswer(a.GetExecution())
	case *apiv1.ListExecutionsResponse:
		if len(a.Executions) > 0 {
			h.add("execution get", a.Executions[0].Id)
		}
	case *apiv1.ExplainExecutionResponse:
		h.ofWaiting(a)
	case *apiv1.Task:
		h.add("task logs", a.Id)
		h.add("execution get", cmp.Or(a.ChildId, a.ExecutionId))
	case *apiv1.PollTasksResponse:
		if len(a.Tasks) > 0 {
			h.add(fmt.Sprint("task complete --lease ", a.Tasks[0].Lease), a.Tasks[0].TaskId)
			h.add(fmt.Sprint("task fail --lease ", a.Tasks[0].Lease), a.Tasks[0].TaskId)
		}
	case *apiv1.StartExecutionResponse:
		h.ofExecution(&apiv1.Execution{Id: a.ExecutionId, Status: apiv1.Execution_RUNNING})
	case *apiv1.RunScheduleResponse:
		h.ofExecution(&apiv1.Execution{Id: a.ExecutionId, Status: apiv1.Execution_RUNNING})
	case *apiv1.ListPoliciesResponse:
		if len(a.Policies) > 0 {
			h.add("policy keys", a.Policies[0].Name)
		}
	case *apiv1.PublishResponse:
		h.add("handler events --id " + shellWord(a.MessageId))
	case hintSource:
		a.AddHints(h)
	}
}

func (h *hints) ofExecution(x *apiv1.Execution) {
	id, status, failedTask := x.GetId(), x.GetStatus(), x.GetFailedTaskId()
	if pathOf(h.cmd) == "definition test" { // its execution is not in a cluster
		if status == apiv1.Execution_COMPLETED {
			h.add("definition apply", h.cmd.Flags().Args()...)
		}
		return
	}
	switch status {
	case apiv1.Execution_RUNNING:
		h.add("execution why", id)
		h.add("execution watch", id)
	case apiv1.Execution_PAUSED:
		h.add("execution resume", id)
	case apiv1.Execution_FAILED, apiv1.Execution_TIMED_OUT:
		if failedTask != "" {
			h.add("task get", failedTask)
		}
		if x.Entity == "" && x.RequestFunction == "" { // a method and a request that was read cannot be retried
			h.add("execution retry", id)
		}
	case apiv1.Execution_COMPLETED, apiv1.Execution_TERMINATED:
		if h.cmd.Name() != "history" {
			h.add("execution history", id)
		}
	}
}

// ofWaiting suggests commands that end the waits.
func (h *hints) ofWaiting(res *apiv1.ExplainExecutionResponse) {
	asked, _ := fsm.ParseID(h.cmd.Flags().Arg(0)) // the cluster has accepted the id
	id := asked.Exec.String()
	for _, r := range res.Reasons {
		switch {
		case r.Policy != "":
			h.add("policy keys", r.Policy)
		case r.Ref == def.FunctionRef && (r.Kind == fsm.WhyNoWorker || r.Kind == fsm.WhyBehind):
			h.add("worker list")
		case r.Kind == fsm.WhyNoWorker, r.Kind == fsm.WhyBehind:
			h.add("queue list")
			h.add("worker run --help")
		case r.Kind == fsm.WhyEntity && len(r.Of) > 0:
			h.add("execution why", executionOfTask(r.Of[0]))
		case r.Kind == fsm.WhyQueuePaused:
			h.add("queue resume", r.Queue)
		case r.Kind == fsm.WhyCalls, r.Kind == fsm.WhyCanceling, r.Kind == fsm.WhyUnreadMessages,
			r.Kind == fsm.WhyCompensating, r.Kind == fsm.WhyKeptSignals: // other reasons name the open tasks
		case r.Kind == fsm.WhyStalled && len(r.Names) > 0:
			h.add("task parked list --execution", executionOfTask(r.TaskId))
		case r.Kind == fsm.WhyStalled:
			h.add("execution history", id)
			h.add("execution retry-now", executionOfTask(r.TaskId))
		case r.Kind == fsm.WhyBackoff:
			h.add("task get", r.TaskId)
			h.add("execution retry-now", executionOfTask(r.TaskId))
		case r.Kind == fsm.WhyRequest && len(r.Of) > 0:
			h.add("execution why", r.Of[0])
		case r.Kind == fsm.WhyRequest:
			h.add("execution request --help")
		case (r.Kind == fsm.WhySignal || r.Kind == fsm.WhyCallbackURL) && len(r.Names) > 0: // a function, which may be a child
			h.add("execution signal --ref "+shellWord(r.Names[0]), executionOfTask(r.TaskId))
		case r.Kind == fsm.WhySignal:
			h.add("execution signal --ref "+shellWord(r.Ref), id)
		case r.Kind == fsm.WhyUpdate:
			h.add("task get", r.TaskId)
			h.add("task update --help")
		case r.Kind == fsm.WhyPaused && r.Depth == 0:
			h.add("execution resume", id)
		case r.Kind == fsm.WhyEnded && r.Depth == 0:
			h.add("execution get", id)
		case r.TaskId != "":
			h.add("task get", r.TaskId)
		}
	}
}

// executionOfTask returns the execution of a task id from the cluster.
func executionOfTask(task string) string {
	id, _ := fsm.ParseID(task)
	return id.Exec.String()
}

// ofCommand suggests commands that undo a pause, or that show the result of a change.
func (h *hints) ofCommand() {
	noun, verb, args := nounOf(h.cmd), h.cmd.Name(), h.cmd.Flags().Args()
	of := ""
	if len(args) == 1 && verb != "delete" {
		of = placeholder(h.cmd, 0)
	}
	switch {
	case noun == "cluster" && verb == "status":
		h.add("doctor")
	case verb == "trace" && of == "ID":
		h.add("execution history", args[0])
	case verb == "logs" && of == "TASK":
		h.add("task get", args[0])
	case h.cmd.Flag("dry-run") == nil, verb == "apply": // nothing changed, or each document is reported
	case noun == "entity" && verb == "delete":
		h.add(deleteCallsCommand(args[0], args[1]))
	case noun == "entity":
		h.add("entity get", args[0], args[1])
	case noun == "human":
		h.list()
	case noun == "policy" && verb == "open" && keyFlag(h.cmd) != nil:
		h.add("policy close --key="+shellWord(flagText(h.cmd, "key")), args[0])
	case noun == "policy" && verb == "open":
		h.add("policy close", args[0])
	case noun == "policy" && of != "":
		h.add("policy keys", args[0])
	case verb == "pause" && of != "":
		h.add(noun+" resume", args[0])
	case of == "ID":
		h.add("execution get", args[0])
	case of == "TASK":
		h.add("task get", args[0])
	case noun == "context" && verb == "set":
		h.add("context use", args[0])
	case noun == "context":
		h.add("cluster status")
	case noun == "cluster":
		h.add("cluster members")
	case noun == "import":
		h.add("definition list")
	default:
		h.list()
	}
}

// list suggests the list command of the command's group, if there is one that needs no argument.
func (h *hints) list() {
	if !h.cmd.HasParent() {
		return
	}
	if flagText(h.cmd, "task-type") == "true" {
		h.add("definition list --task-types")
		return
	}
	for _, c := range h.cmd.Parent().Commands() {
		if c.Name() == "list" && c != h.cmd && c.ValidateArgs(nil) == nil {
			h.add(pathOf(c))
		}
	}
}

// answerError is an error with a response from which hints can be derived.
type answerError struct {
	err    error
	answer any
}

func (e *answerError) Error() string { return e.err.Error() }
func (e *answerError) Unwrap() error { return e.err }

// nextAfterError suggests commands that diagnose or resolve an error.
func nextAfterError(cmd *cobra.Command, err error, p problem) []string {
	h := &hints{cmd: cmd}
	var with *answerError
	switch {
	case errors.As(err, &with):
		h.ofAnswer(with.answer)
	case p.Exit == exitUnauthenticated:
		h.add("context show")
		h.add("login --help")
	case p.Exit == exitPermissionDenied:
		h.add("whoami")
	case p.Code == "tls", p.Code == "tls_required":
		h.add("context show")
	case p.Exit == exitUnreachable:
		if flagText(cmd, "address") == defaultAddress {
			h.add("dev")
		}
		h.add("context show")
		h.add("doctor")
	case p.Code == "no_definition":
		h.add("definition list")
	case p.Exit == exitNotFound:
		h.list()
	case p.ExecutionID != "":
		h.add("execution get", p.ExecutionID)
	case p.Code == "malformed" && placeholder(cmd, 0) == "ID" && cmd.Flags().NArg() == 1 && !isExecutionID(cmd.Flags().Arg(0)):
		h.add("execution list", cmd.Flags().Arg(0)) // it may be a key or a correlation id
		h.add(pathOf(cmd) + " --help")
	case p.Exit == exitUsage, p.Code == "malformed", errors.As(err, new(*contentError)):
		h.add(strings.TrimPrefix(cmd.CommandPath()+" --help", "pawl "))
	case p.Code == "nothing_waits" && cmd.Flags().NArg() == 1:
		h.add("execution why", cmd.Flags().Arg(0))
	case placeholder(cmd, 0) == "ID" && cmd.Flags().NArg() == 1:
		h.add("execution get", cmd.Flags().Arg(0))
	case placeholder(cmd, 0) == "TASK" && cmd.Flags().NArg() == 1 && flagText(cmd, "ref") == "":
		h.add("task get", cmd.Flags().Arg(0))
	}
	return h.lines
}

// printHints prints hints only if standard error is a terminal, because otherwise a script may be reading it.
func printHints(cmd *cobra.Command, lines []string) {
	if len(lines) > 0 && onTerminal(cmd.ErrOrStderr()) {
		fmt.Fprintln(cmd.ErrOrStderr(), "next: "+strings.Join(lines, "\n  or: "))
	}
}
