package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/search"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// maxCandidates is the number of executions that the error for an ambiguous short id lists.
const maxCandidates = 5

// maxQuotedCandidates limits the executions that a lookup of a key in quotes examines, because each needs two requests.
const maxQuotedCandidates = 100

// executionLookup lets a command take --key or a short id in place of an execution id.
type executionLookup struct {
	g               *cli.Globals
	key, definition string
	// flag is the flag that holds the id. If it is empty, the id is the first argument.
	flag string
	// many is set if every argument is an execution id.
	many bool
	// filters is set if the execution and the definition are independent filters of the command.
	filters bool
}

// AttachLookups adds an executionLookup to every command that takes an execution id.
func AttachLookups(g *cli.Globals, c *cobra.Command) {
	for _, child := range c.Commands() {
		AttachLookups(g, child)
	}
	l := &executionLookup{g: g, many: strings.HasSuffix(c.Use, "ID...")}
	switch {
	case c.Flags().Lookup("execution") != nil:
		l.flag = "execution"
	case cli.NounOf(c) == "execution" && cli.Placeholder(c, 0) == "ID":
	case cli.NounOf(c) == "human" && c.Flags().Lookup("ref") != nil:
	default:
		return
	}
	c.Annotations = map[string]string{cli.LookupAnnotation: "true"}
	c.Flags().StringVar(&l.key, "key", "", "select the newest execution with this execution key, instead of an id")
	if l.filters = c.Flags().Lookup("definition") != nil; !l.filters {
		c.Flags().String("definition", "", "definition to which --key applies, if several definitions use the key")
	}
	check, run := c.Args, c.RunE
	c.Args = func(cmd *cobra.Command, args []string) error { return l.checkArgs(cmd, args, check) }
	c.RunE = func(cmd *cobra.Command, args []string) error {
		args, err := l.resolve(cmd, args)
		if err != nil {
			return err
		}
		// Hints and guards read the arguments from the flag set.
		if err := cmd.Flags().Parse(append([]string{"--"}, args...)); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

func (l *executionLookup) checkArgs(cmd *cobra.Command, args []string, check cobra.PositionalArgs) error {
	l.definition = cli.FlagText(cmd, "definition")
	hasID := len(args) > 0 && (l.many || l.flag != "" || cli.IsExecutionID(args[0])) || cli.FlagText(cmd, "query") != "" || cli.FlagText(cmd, "execution") != ""
	switch {
	case l.key == "" && l.definition != "" && !l.filters:
		return cli.Usagef("definition: requires --key")
	case l.key == "" && len(args) == 0 && !hasID && cli.NounOf(cmd) == "execution" && !l.many:
		return cli.Usagef("%s takes an execution id, a short id or --key; see %s --help", cmd.CommandPath(), cmd.CommandPath())
	case l.key == "":
		return check(cmd, args)
	case hasID:
		return cli.Usagef("key: cannot be combined with an id or a query")
	case cli.NounOf(cmd) != "execution" && cli.FlagText(cmd, "ref") == "" && !l.filters:
		return cli.Usagef("key: requires --ref, to name the task")
	case l.flag != "":
		return check(cmd, args)
	}
	return check(cmd, append([]string{l.key}, args...))
}

// isShortID reports whether an argument abbreviates an id. The server validates any other argument.
func isShortID(text string) bool {
	_, ok := search.ParseShortID(text)
	return ok && len(text) < len(fsm.ExecID{}.String())
}

// resolve returns the arguments with full execution ids. It connects only if it has an id to look up.
func (l *executionLookup) resolve(cmd *cobra.Command, args []string) ([]string, error) {
	all := slices.Clone(args)
	if l.flag != "" || l.key != "" {
		all = slices.Insert(all, 0, cli.FlagText(cmd, l.flag))
	}
	ids := all[:min(len(all), 1)]
	if l.many {
		ids = all
	}
	if l.key == "" && !slices.ContainsFunc(ids, isShortID) || cli.NounOf(cmd) == "human" && cli.FlagText(cmd, "ref") == "" {
		return args, nil
	}
	for _, id := range ids {
		// An order number such as 1001 can match the middle group of an unrelated execution.
		if cmd.Flag("dry-run") != nil && isShortID(id) && !strings.ContainsAny(id, "-.…") {
			return nil, cli.Usagef("%s is too short for a command that makes changes; use a short id such as 3f-05c2-a71, or --key", id)
		}
	}
	err := l.g.Call(cmd, func(ctx context.Context, c *pawl.Client) (err error) {
		for i := 0; i < len(ids) && err == nil; i++ {
			if l.key != "" {
				ids[i], err = l.findByKey(ctx, c)
			} else if isShortID(ids[i]) {
				ids[i], err = findByShortID(ctx, c, ids[i])
			}
		}
		return err
	})
	if err != nil || l.flag == "" {
		return all, err
	}
	return args, cmd.Flags().Set(l.flag, ids[0])
}

func (l *executionLookup) findByKey(ctx context.Context, c *pawl.Client) (string, error) {
	e, err := newestExecution(ctx, c, l.definition, keyIs(l.key))
	switch {
	case err != nil:
		return "", err
	case e == nil:
		return l.findByQuotedKey(ctx, c)
	}
	if err := checkOneScope(ctx, c, e); err != nil || l.definition != "" {
		return e.Id, err
	}
	other, err := newestExecution(ctx, c, "", keyIs(l.key)+" AND workflowType != "+cli.QueryLiteral(e.Definition))
	if other != nil {
		return "", cli.Usagef("key: executions of both %s and %s have this key; choose one with --definition", e.Definition, other.Definition)
	}
	return e.Id, err
}

// findByQuotedKey returns the only execution that /call has started with the key. /call stores a key without its quotes.
func (l *executionLookup) findByQuotedKey(ctx context.Context, c *pawl.Client) (id string, _ error) {
	notFound := cli.Refusalf("not_found", "no execution of %s has the key %q", cmp.Or(l.definition, "any definition"), l.key)
	plain, quoted := fsm.UnquoteKey(l.key)
	if !quoted {
		return "", notFound
	}
	query := keyIs(plain)
	if l.definition != "" {
		query += " AND workflowType = " + cli.QueryLiteral(l.definition)
	}
	for e, err := range c.Search(ctx, pawl.Search{Query: query, Limit: maxQuotedCandidates}) {
		if err != nil {
			return "", err
		}
		holder, err := holderInScopeOf(ctx, c, e.Id, l.key)
		switch {
		case err != nil:
			return "", err
		case holder != "" && id != "" && holder != id:
			return "", cli.Usagef("key: several executions have this key, including %s and %s; pass --definition or an id", id, holder)
		}
		id = cmp.Or(id, holder)
	}
	if id == "" {
		return "", notFound
	}
	return id, nil
}

// holderInScopeOf returns the execution that a key finds in the definition and scope of another execution, or "".
func holderInScopeOf(ctx context.Context, c *pawl.Client, id, key string) (string, error) {
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	if err != nil {
		return "", err
	}
	e := res.Execution
	find := &apiv1.FindExecutionRequest{Definition: e.Definition, Key: key, Scope: e.EntityKey}
	if e.RequestFunction != "" {
		find.Scope = keyScope(e.Input)
	}
	return findExecution(ctx, c, find)
}

// findByShortID returns the only execution that a short id matches.
func findByShortID(ctx context.Context, c *pawl.Client, short string) (string, error) {
	var found []*apiv1.Execution
	for e, err := range c.Search(ctx, pawl.Search{Query: "id = " + cli.QueryLiteral(short), Limit: maxCandidates + 1}) {
		if err != nil {
			return "", fmt.Errorf("look up the short id %s: %w", short, err)
		}
		found = append(found, e)
	}
	switch len(found) {
	case 0:
		return "", cli.Refusalf("not_found", "no execution has the short id %s", short)
	case 1:
		return found[0].Id, nil
	}
	var list strings.Builder
	for _, e := range found[:min(len(found), maxCandidates)] {
		fmt.Fprintf(&list, "\n%s  %s", e.Id, cli.InLine(e.Definition+" "+e.Status.String()+" "+e.Key))
	}
	if len(found) > maxCandidates {
		list.WriteString("\nand more")
	}
	return "", cli.Usagef("the short id %s matches several executions; use a full id:%s", short, list.String())
}
