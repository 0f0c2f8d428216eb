package security

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// NewContext returns the command "pawl context".
func NewContext(g *cli.Globals) *cobra.Command {
	c := cli.NewGroup("context", "Manage named cluster addresses",
		"  pawl context set prod 10.0.0.1:8080,10.0.0.2:8080\n  pawl execution list --context prod\n  pawl context use prod", nil,
		cli.WithDryRun(newContextSet(g)), cli.WithDryRun(newContextUse(g)), cli.WithDryRun(newContextDelete(g)), newContextList(g), newContextShow(g))
	c.Long = `A context is a name for the addresses of a cluster. Commands use the first of
these that is set: --address or --context, PAWL_ADDR, PAWL_CONTEXT, the current
context. The context "default" always exists and points to ` + cli.DefaultAddress + `.

Contexts are stored in pawl/contexts.yaml in your configuration directory, or in
the file that PAWL_CONTEXT_FILE names. A context can also hold a namespace, a
token, a CA file and a client certificate. Commands do not use them with
--address or PAWL_ADDR.`
	return c
}

var (
	contextName = regexp.MustCompile(`^[\pL\pN][\pL\pN._-]{0,62}$`)
	// nodeAddress matches a host with a port, or with a scheme that implies a port.
	nodeAddress = regexp.MustCompile(`^(https?://[^\s/@]+|[^\s/@]+:\d{1,5})/?$`)
)

func newContextSet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "set NAME ADDRESSES", Short: "Create or update a context without switching to it",
		Long: `The context also stores --namespace, --token, --token-file, --ca-file,
--client-cert-file and --client-key-file. An empty value removes one. If you add
an address, pass the token or the client certificate again.`,
		Example: "  pawl context set prod 10.0.0.1:8080,10.0.0.2:8080,10.0.0.3:8080\n  pawl context set prod 10.0.0.1:8080 --ca-file ca.pem --token-file token", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !contextName.MatchString(args[0]) || args[0] == cli.DefaultContext {
				return cli.Usagef("name: %q is not allowed; use up to 63 letters, digits, dots, dashes and underscores, and not %q", args[0], cli.DefaultContext)
			}
			for a := range strings.SplitSeq(args[1], ",") {
				if !nodeAddress.MatchString(strings.TrimSpace(a)) {
					return cli.Usagef("addresses: %q is not HOST:PORT, http://HOST:PORT or https://HOST:PORT", a)
				}
			}
			f, err := cli.ReadContexts()
			if err != nil {
				return err
			}
			if f.Contexts == nil {
				f.Contexts = map[string]cli.ClusterContext{}
			}
			if f.Contexts[args[0]], err = f.Contexts[args[0]].Updated(cmd, args[1]); err != nil {
				return err
			}
			return saveContexts(g, cmd, f, "set context "+args[0]+" to "+args[1]+cli.InNamespace(f.Contexts[args[0]].Namespace))
		},
	}
}

func newContextUse(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "use NAME", Short: "Switch to a context", Example: "  pawl context use prod\n  pawl context use default", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := contextsWith(args[0])
			if err != nil {
				return err
			}
			if d, _ := cli.DestinationOf(cmd); strings.HasPrefix(d.From, "PAWL_") {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is set and overrides the current context\n", d.From)
			}
			if os.Getenv(cli.NamespaceVariable) != "" && f.Contexts[args[0]].Namespace != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is set and overrides the namespace of the context\n", cli.NamespaceVariable)
			}
			f.Current = args[0]
			return saveContexts(g, cmd, f, "make "+args[0]+" the current context")
		},
	}
}

func newContextDelete(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a context without changing its cluster", Example: "  pawl context delete prod", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == cli.DefaultContext {
				return cli.Usagef("name: the context %q cannot be deleted", cli.DefaultContext)
			}
			f, err := contextsWith(args[0])
			if err != nil {
				return err
			}
			delete(f.Contexts, args[0])
			if f.Current == args[0] {
				f.Current = ""
			}
			return saveContexts(g, cmd, f, "delete context "+args[0])
		},
	}
}

func contextsWith(name string) (*cli.ContextFile, error) {
	f, err := cli.ReadContexts()
	if err != nil {
		return nil, err
	}
	if _, err := f.Address(name); err != nil {
		return nil, &cli.CodedError{Code: cli.ExitNotFound, Err: err}
	}
	return f, nil
}

func saveContexts(g *cli.Globals, cmd *cobra.Command, f *cli.ContextFile, effect string) error {
	if cli.IsDryRun(cmd) {
		return cli.PrintDryRun(g, cmd, effect)
	}
	if err := f.Save(); err != nil {
		return err
	}
	return printContexts(g, cmd, f)
}

func newContextList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List contexts", Aliases: []string{"ls"}, Example: "  pawl context list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f, err := cli.ReadContexts()
			if err != nil {
				return err
			}
			return printContexts(g, cmd, f)
		},
	}
}

func printContexts(g *cli.Globals, cmd *cobra.Command, f *cli.ContextFile) error {
	current := cmp.Or(f.Current, cli.DefaultContext)
	var all []map[string]string
	hasNamespaces := false
	for _, name := range f.Names() {
		address, _ := f.Address(name) // the name comes from the file
		all = append(all, map[string]string{"name": name, "address": address})
		if namespace := f.Contexts[name].Namespace; namespace != "" {
			all[len(all)-1]["namespace"], hasNamespaces = namespace, true
		}
	}
	if g.JSON() {
		return cli.PrintJSON(cmd, map[string]any{"contexts": all, "current": current, "file": f.Path})
	}
	row := func(name, isCurrent, namespace, address string) []string {
		if hasNamespaces {
			return []string{name, isCurrent, cmp.Or(namespace, "-"), address}
		}
		return []string{name, isCurrent, address}
	}
	t := cli.NewTable(cmd.OutOrStdout(), row("NAME", "CURRENT", "NAMESPACE", "ADDRESS")...)
	for _, c := range all {
		t.WideRow(row(c["name"], cli.YesNo(c["name"] == current), c["namespace"], c["address"])...)
	}
	return t.Flush()
}

func newContextShow(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show which cluster commands connect to, and why", Aliases: []string{"current"}, Example: "  pawl context show", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := cli.DestinationOf(cmd)
			if err != nil {
				return err
			}
			line := strings.TrimSpace(d.Address + ", from " + d.From + " " + d.Context)
			if d.Credential = g.Credentials.String(); d.Credential != "" {
				line += ", with " + d.Credential
			}
			if d.Namespace, d.NamespaceFrom, err = cli.NamespaceOf(cmd, d); err != nil {
				return err
			} else if d.Namespace != "" {
				line += "\nnamespace " + d.Namespace + ", from " + d.NamespaceFrom
			}
			return cli.PrintResult(g, cmd, d, line)
		},
	}
}
