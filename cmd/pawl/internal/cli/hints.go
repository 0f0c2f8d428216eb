package cli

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

// Hints collects useful follow-up commands. Each can be run without changes.
type Hints struct {
	Cmd   *cobra.Command
	Lines []string
}

// hintSource is a result that a command defines itself, and that suggests its own follow-up commands.
type hintSource interface {
	AddHints(h *Hints)
}

// plainWord matches a word that needs no shell quoting.
var plainWord = regexp.MustCompile(`^[\pL\pM\pN_./:,@+=-]+$`)

// Add suggests a command with arguments, for the same cluster as the command that just ran.
func (h *Hints) Add(command string, args ...string) {
	line := "pawl " + command
	if !strings.HasSuffix(command, "--help") && command != "dev" {
		line += h.connection(command)
	}
	if slices.ContainsFunc(args, func(a string) bool { return len(a) > 1 && a[0] == '-' }) {
		line += " --"
	}
	for _, a := range args {
		line += " " + ShellWord(a)
	}
	if len(h.Lines) < maxHints && !slices.Contains(h.Lines, line) {
		h.Lines = append(h.Lines, line)
	}
}

// connection returns the flags that send a suggested command to the same cluster and namespace.
func (h *Hints) connection(command string) (text string) {
	for _, flag := range h.connectionValues() {
		if flag[0] != "namespace" || !strings.HasPrefix(command, "namespace ") {
			text += " --" + flag[0] + " " + ShellWord(flag[1])
		}
	}
	return text
}

// connectionValues returns the flags of connection as pairs of name and value.
func (h *Hints) connectionValues() (flags [][2]string) {
	selected := map[string]string{}
	for _, flag := range selection(h.Cmd) {
		selected[flag[0]] = flag[1]
	}
	for _, name := range h.connectionFlags() {
		value, ok := selected["--"+name]
		if f := h.Cmd.Flag(name); !ok && f != nil && f.Changed {
			value, ok = f.Value.String(), true
		}
		if ok {
			flags = append(flags, [2]string{name, value})
		}
	}
	return flags
}

// connectionFlags lists the flags that a hint repeats. It never repeats --token.
func (h *Hints) connectionFlags() []string {
	if PathOf(h.Cmd) == "context set" { // The context stores the namespace and the credential flags.
		return []string{"address", "context"}
	}
	return append([]string{"address", "context", "namespace"}, CredentialFileFlags...)
}

// ShellWord returns s as one shell word, with quotes only if it needs them.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return ShellQuote(s)
}

// AttachHints makes every successful command suggest follow-up commands.
func AttachHints(g *Globals, root *cobra.Command) {
	root.PersistentPostRun = func(cmd *cobra.Command, _ []string) {
		if !g.JSON() && FlagText(cmd, "quiet") != "true" && !listsCompensations(cmd) {
			PrintHints(cmd, NextCommands(cmd, g.Answer))
		}
	}
}

// listsCompensations reports whether cmd is a dry run of compensate without a selection. The text output does not suggest
// the real command, which could undo valid work. The JSON output keeps it, because released scripts read it.
func listsCompensations(cmd *cobra.Command) bool {
	return PathOf(cmd) == "execution compensate" && IsDryRun(cmd) && !cmd.Flags().Changed("run") && !cmd.Flags().Changed("dismiss")
}

// NextCommands derives hints from a command's response, which may be nil, or else from the command line.
func NextCommands(cmd *cobra.Command, answer any) []string {
	h := &Hints{Cmd: cmd}
	if plan, ok := answer.(*apiv1.DrainPlan); ok {
		h.ofDrain(plan)
	} else if IsDryRun(cmd) {
		h.forReal()
	} else if h.ofAnswer(answer); len(h.Lines) == 0 {
		h.ofCommand()
	}
	return h.Lines
}

// forReal suggests the command of a dry run without that flag, unless the line may hold a secret.
func (h *Hints) forReal() {
	line := PathOf(h.Cmd)
	if line == "secret put" || line == "import conductor" || FlagText(h.Cmd, "token") != "" {
		return
	}
	h.Add(h.CommandWithout(), h.Cmd.Flags().Args()...)
}

// CommandWithout returns the command and its flags for add, without --dry-run and the omitted flags.
func (h *Hints) CommandWithout(omitted ...string) string {
	line := PathOf(h.Cmd)
	h.Cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Name == "dry-run" || slices.Contains(omitted, f.Name) || slices.Contains(h.connectionFlags(), f.Name) {
			return
		}
		if h.Cmd.Annotations[LookupAnnotation] != "" && (f.Name == "key" || f.Name == "definition") { // the id replaces them
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, v := range values {
			if line += " --" + f.Name; v == "" || v != f.NoOptDefVal {
				line += "=" + ShellWord(v)
			}
		}
	})
	return line
}

func (h *Hints) ofAnswer(answer any) {
	switch a := answer.(type) {
	case *apiv1.Execution:
		if a.GetFailedCompensations() > 0 && a.GetStatus() >= apiv1.Execution_COMPLETED {
			h.Add("execution compensate --dry-run", a.Id)
		}
		if (a.GetCompensated() || a.GetForwardOnly() || NounOf(h.Cmd) == "entity") && HasFailed(a) { // a retry would be refused
			h.Add("execution get --tasks", a.Id)
			h.Add("execution why", a.Id) // It names the safest repair, or the remaining effects.
			return
		}
		if a.GetSupersededBy() != "" {
			h.Add("execution get", a.SupersededBy)
		}
		h.ofExecution(a)
	case interface{ GetExecution() *apiv1.Execution }:
		h.ofAnswer(a.GetExecution())
	case *apiv1.ListExecutionsResponse:
		if len(a.Executions) > 0 {
			h.Add("execution get", a.Executions[0].Id)
		}
	case *apiv1.ExplainExecutionResponse:
		h.ofWaiting(a)
	case *apiv1.Task:
		h.Add("task logs", a.Id)
		h.Add("execution get", cmp.Or(a.ChildId, a.ExecutionId))
	case *apiv1.PollTasksResponse:
		if len(a.Tasks) > 0 {
			h.Add(fmt.Sprint("task complete --lease ", a.Tasks[0].Lease), a.Tasks[0].TaskId)
			h.Add(fmt.Sprint("task fail --lease ", a.Tasks[0].Lease), a.Tasks[0].TaskId)
		}
	case *apiv1.StartExecutionResponse:
		h.ofExecution(&apiv1.Execution{Id: a.ExecutionId, Status: apiv1.Execution_RUNNING})
	case *apiv1.RunScheduleResponse:
		h.ofExecution(&apiv1.Execution{Id: a.ExecutionId, Status: apiv1.Execution_RUNNING})
	case *apiv1.ListPoliciesResponse:
		if len(a.Policies) > 0 {
			h.Add("policy keys", a.Policies[0].Name)
		}
	case *apiv1.PublishResponse:
		h.Add("handler events --id " + ShellWord(a.MessageId))
	case hintSource:
		a.AddHints(h)
	}
}

func (h *Hints) ofExecution(x *apiv1.Execution) {
	id, status, failedTask := x.GetId(), x.GetStatus(), x.GetFailedTaskId()
	if PathOf(h.Cmd) == "definition test" { // its execution is not in a cluster
		if status == apiv1.Execution_COMPLETED {
			h.Add("definition apply", h.Cmd.Flags().Args()...)
		}
		return
	}
	switch status {
	case apiv1.Execution_RUNNING:
		h.Add("execution why", id)
		h.Add("execution watch", id)
	case apiv1.Execution_PAUSED:
		h.Add("execution resume", id)
	case apiv1.Execution_FAILED, apiv1.Execution_TIMED_OUT:
		if failedTask != "" {
			h.Add("task get", failedTask)
		}
		if x.Entity == "" && x.RequestFunction == "" { // a method and a request that was read cannot be retried
			h.Add("execution retry", id)
		}
	case apiv1.Execution_COMPLETED, apiv1.Execution_TERMINATED:
		if h.Cmd.Name() != "history" {
			h.Add("execution history", id)
		}
	}
}

// ofWaiting suggests commands that end the waits.
func (h *Hints) ofWaiting(res *apiv1.ExplainExecutionResponse) {
	asked, _ := fsm.ParseID(h.Cmd.Flags().Arg(0)) // the cluster has accepted the id
	id := asked.Exec.String()
	for _, r := range res.Reasons {
		h.ofForwardReason(r)
	}
	for _, r := range res.Reasons {
		switch {
		case r.Remedy != nil, IsForwardOnlyBackoff(r), r.Kind == WhyRemainingEffects, r.Kind == WhyEarlierError, r.Kind == WhyCaughtCancel,
			r.Kind == WhyMissingCompensation:
		case r.Kind == WhyPreventedCalls:
			h.Add("execution history", id)
		case r.Kind == WhyUnreadableSignal:
			if len(r.Of) > 0 {
				h.Add("task get", r.Of[len(r.Of)-1])
			}
		case r.Policy != "":
			h.Add("policy keys", r.Policy)
		case r.Ref == def.FunctionRef && (r.Kind == fsm.WhyNoWorker || r.Kind == fsm.WhyBehind):
			h.Add("worker list")
		case r.Kind == fsm.WhyNoWorker, r.Kind == fsm.WhyBehind:
			h.Add("queue list")
			h.Add("worker run --help")
		case r.Kind == fsm.WhyEntity && len(r.Of) > 0:
			h.Add("execution why", ExecutionOfTask(r.Of[0]))
		case r.Kind == fsm.WhyQueuePaused:
			h.Add("queue resume", r.Queue)
		case r.Kind == fsm.WhyCalls, r.Kind == fsm.WhyCanceling, r.Kind == fsm.WhyUnreadMessages,
			r.Kind == fsm.WhyCompensating, r.Kind == fsm.WhyKeptSignals: // other reasons name the open tasks
		case r.Kind == fsm.WhyStalled && len(r.Names) > 0:
			h.Add("task parked list --execution", ExecutionOfTask(r.TaskId))
		case r.Kind == fsm.WhyStalled:
			h.Add("execution history", id)
			h.Add("execution retry-now", ExecutionOfTask(r.TaskId))
		case r.Kind == fsm.WhyBackoff:
			h.Add("task get", r.TaskId)
			h.Add("execution retry-now", ExecutionOfTask(r.TaskId))
		case r.Kind == fsm.WhyRequest && len(r.Of) > 0:
			h.Add("execution why", r.Of[0])
		case r.Kind == fsm.WhyRequest:
			h.Add("execution request --help")
		case (r.Kind == fsm.WhySignal || r.Kind == fsm.WhyCallbackURL) && len(r.Names) > 0: // a function, which may be a child
			h.Add("execution signal --ref "+ShellWord(r.Names[0]), ExecutionOfTask(r.TaskId))
		case r.Kind == fsm.WhySignal:
			h.Add("execution signal --ref "+ShellWord(r.Ref), id)
		case r.Kind == fsm.WhyUpdate:
			h.Add("task get", r.TaskId)
			h.Add("task update --help")
		case r.Kind == fsm.WhyPaused && r.Depth == 0:
			h.Add("execution resume", id)
		case r.Kind == fsm.WhyEnded && r.Depth == 0, r.Kind == fsm.WhyUnknownOutcome:
			h.Add("execution get", id)
		case r.TaskId != "":
			h.Add("task get", r.TaskId)
		}
	}
}

// ofForwardReason suggests the commands for a reason that only a forward-only execution has.
func (h *Hints) ofForwardReason(r *apiv1.WaitReason) {
	switch {
	case r.Remedy.GetRetry(), IsForwardOnlyBackoff(r):
		h.Add("execution retry", ExecutionOfTask(r.TaskId))
	case MayBeHanging(r): // The step may only be slow.
		h.Add("task logs", r.TaskId)
		h.Add("execution resolve --help")
	case r.Remedy != nil: // Only the operator can choose the action.
		h.Add("execution resolve --help")
	case r.Kind == WhyEarlierError && len(r.Of) > 0:
		h.Add("execution why", r.Of[0])
	case r.Kind == WhyCaughtCancel && len(r.Advice) > 0: // The server gives advice only while the function continues.
		h.Add("execution cancel --final", ExecutionOfTask(r.TaskId))
	}
}

// ofCommand suggests commands that undo a pause, or that show the result of a change.
func (h *Hints) ofCommand() {
	noun, verb, args := NounOf(h.Cmd), h.Cmd.Name(), h.Cmd.Flags().Args()
	of := ""
	if len(args) == 1 && verb != "delete" {
		of = Placeholder(h.Cmd, 0)
	}
	switch {
	case noun == "cluster" && verb == "status":
		h.Add("doctor")
	case verb == "trace" && of == "ID":
		h.Add("execution history", args[0])
	case verb == "logs" && of == "TASK":
		h.Add("task get", args[0])
	case h.Cmd.Flag("dry-run") == nil, verb == "apply": // nothing changed, or each document is reported
	case noun == "entity" && verb == "delete":
		h.Add(DeleteCallsCommand(args[0], args[1]))
	case noun == "entity":
		h.Add("entity get", args[0], args[1])
	case noun == "human":
		h.list()
	case noun == "policy" && verb == "open" && KeyFlag(h.Cmd) != nil:
		h.Add("policy close --key="+ShellWord(FlagText(h.Cmd, "key")), args[0])
	case noun == "policy" && verb == "open":
		h.Add("policy close --keep-keys", args[0])
	case noun == "policy" && of != "":
		h.Add("policy keys", args[0])
	case verb == "pause" && of != "":
		h.Add(noun+" resume", args[0])
	case of == "ID":
		h.Add("execution get", args[0])
	case of == "TASK":
		h.Add("task get", args[0])
	case noun == "context" && verb == "set":
		h.Add("context use", args[0])
	case noun == "context":
		h.Add("cluster status")
	case noun == "cluster":
		h.Add("cluster members")
	case noun == "import":
		h.Add("definition list")
	default:
		h.list()
	}
}

// list suggests the list command of the command's group, if there is one that needs no argument.
func (h *Hints) list() {
	if !h.Cmd.HasParent() {
		return
	}
	if FlagText(h.Cmd, "task-type") == "true" {
		h.Add("definition list --task-types")
		return
	}
	for _, c := range h.Cmd.Parent().Commands() {
		if c.Name() == "list" && c != h.Cmd && c.ValidateArgs(nil) == nil {
			h.Add(PathOf(c))
		}
	}
}

// AnswerError is an error with a response from which hints can be derived.
type AnswerError struct {
	Err    error
	Answer any
}

func (e *AnswerError) Error() string { return e.Err.Error() }
func (e *AnswerError) Unwrap() error { return e.Err }

// NextAfterError suggests commands that diagnose or resolve an error.
func NextAfterError(cmd *cobra.Command, err error, p Problem) []string {
	h := &Hints{Cmd: cmd}
	var with *AnswerError
	switch {
	case errors.As(err, &with):
		h.ofAnswer(with.Answer)
	case p.Exit == ExitUnauthenticated:
		h.Add("context show")
		h.Add("login --help")
	case p.Exit == ExitPermissionDenied:
		h.Add("whoami")
	case p.Code == "tls", p.Code == "tls_required":
		h.Add("context show")
	case p.Exit == ExitUnreachable:
		if FlagText(cmd, "address") == DefaultAddress {
			h.Add("dev")
		}
		h.Add("context show")
		h.Add("doctor")
	case p.Code == "no_namespace", p.Code == "exhausted" && p.Field == "max_open":
		h.Add("namespace list")
	case p.Code == "no_definition":
		h.Add("definition list")
	case p.Exit == ExitNotFound:
		h.list()
	case p.Code == "conflict" && PathOf(cmd) == "execution resolve" && cmd.Flags().NArg() == 1:
		h.Add("execution why", cmd.Flags().Arg(0))
	case p.ExecutionID != "":
		h.Add("execution get", p.ExecutionID)
	case p.Code == "malformed" && Placeholder(cmd, 0) == "ID" && cmd.Flags().NArg() == 1 && !IsExecutionID(cmd.Flags().Arg(0)):
		h.Add("execution list", cmd.Flags().Arg(0)) // it may be a key or a correlation id
		h.Add(PathOf(cmd) + " --help")
	case p.Exit == ExitUsage, p.Code == "malformed", errors.As(err, new(*ContentError)):
		h.Add(strings.TrimPrefix(cmd.CommandPath()+" --help", "pawl "))
	case p.Code == "nothing_waits" && cmd.Flags().NArg() == 1:
		h.Add("execution why", cmd.Flags().Arg(0))
	case Placeholder(cmd, 0) == "ID" && cmd.Flags().NArg() == 1:
		h.Add("execution get", cmd.Flags().Arg(0))
	case Placeholder(cmd, 0) == "TASK" && cmd.Flags().NArg() == 1 && FlagText(cmd, "ref") == "":
		h.Add("task get", cmd.Flags().Arg(0))
	}
	return h.Lines
}

// PrintHints prints hints only if standard error is a terminal, because otherwise a script may be reading it.
func PrintHints(cmd *cobra.Command, lines []string) {
	if len(lines) > 0 && IsTerminal(cmd.ErrOrStderr()) {
		fmt.Fprintln(cmd.ErrOrStderr(), "next: "+strings.Join(lines, "\n  or: "))
	}
}

func (h *Hints) ofDrain(plan *apiv1.DrainPlan) {
	if slices.ContainsFunc(plan.Executions, func(item *apiv1.DrainItem) bool { return item.Status == apiv1.DrainItem_MOVABLE }) {
		h.Add(h.CommandWithout("confirm", "token", "yes"), plan.Build)
		if before, build, escaped := strings.Cut(h.Lines[0], " -- -"); escaped { // No flag can follow "--".
			h.Lines[0] = before + " --confirm " + plan.Digest + " -- -" + build
		} else {
			h.Lines[0] += " --confirm " + plan.Digest
		}
	} else {
		h.Add("build wait", plan.Build)
	}
}

// ShellQuote quotes s as one shell word.
func ShellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }
