package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// destination is the cluster that a command connects to, and the setting that selected it.
type destination struct {
	Context string `json:"context"`
	Address string `json:"address"`
	From    string `json:"from"`
	// Credential describes the credential for "pawl context show".
	Credential string `json:"credential,omitempty"`

	saved clusterContext `json:"-"` // zero unless the address comes from this context
}

// destinationOf selects the cluster. Flags override environment variables, which override the context
// file. PAWL_ADDR overrides PAWL_CONTEXT, so that commands in "pawl sandbox" stay in the sandbox.
func destinationOf(cmd *cobra.Command) (destination, error) {
	address, name := cmd.Flag("address"), cmd.Flag("context")
	variable, set := os.LookupEnv("PAWL_ADDR")
	d := destination{Context: name.Value.String(), From: "PAWL_CONTEXT"}
	switch {
	case address.Changed && name.Changed:
		return d, usagef("context: cannot be combined with --address")
	case address.Changed:
		return destination{Address: address.Value.String(), From: "--address"}, nil
	case name.Changed:
		d.From = "--context"
	case set:
		return destination{Address: variable, From: "PAWL_ADDR"}, nil
	}
	f, err := readContexts()
	if err != nil {
		return d, err
	}
	if d.Context == "" && !name.Changed {
		d.Context, d.From = cmp.Or(f.Current, defaultContext), fromCurrentContext
	}
	d.Address, err = f.address(d.Context)
	if d.Context != defaultContext {
		d.saved = f.Contexts[d.Context]
	}
	return d, err
}

// isSavedContext reports whether the address comes from a context that the user has saved.
func (d destination) isSavedContext() bool { return d.Context != "" && d.Context != defaultContext }

// explain adds the name of the saved context to a connection error, because the command line may not show it.
func (d destination) explain(err error) error {
	if !d.isSavedContext() || exitCode(err) != exitUnreachable {
		return err
	}
	advice := `run "pawl context use default"`
	if d.From != fromCurrentContext {
		advice = "pass --context default"
	}
	return fmt.Errorf("%w\nThe address comes from the context %q. To connect to pawl dev, %s", err, d.Context, advice)
}

func newContext(g *globals) *cobra.Command {
	c := group("context", "Manage named cluster addresses",
		"  pawl context set prod 10.0.0.1:8080,10.0.0.2:8080\n  pawl execution list --context prod\n  pawl context use prod", nil,
		withDryRun(newContextSet(g)), withDryRun(newContextUse(g)), withDryRun(newContextDelete(g)), newContextList(g), newContextShow(g))
	c.Long = `A context is a name for the addresses of a cluster. Commands use the first of
these that is set: --address or --context, PAWL_ADDR, PAWL_CONTEXT, the current
context. The context "default" always exists and points to ` + defaultAddress + `.

Contexts are stored in pawl/contexts.yaml in your configuration directory, or in
the file that PAWL_CONTEXT_FILE names. A context can also hold a token, a CA file
and a client certificate. Commands do not use them with --address or PAWL_ADDR.`
	return c
}

var (
	contextName = regexp.MustCompile(`^[\pL\pN][\pL\pN._-]{0,62}$`)
	// nodeAddress matches a host with a port, or with a scheme that implies a port.
	nodeAddress = regexp.MustCompile(`^(https?://[^\s/@]+|[^\s/@]+:\d{1,5})/?$`)
)

func newContextSet(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "set NAME ADDRESSES", Short: "Create or update a context without switching to it",
		Long: `The context also stores --token, --token-file, --ca-file, --client-cert-file and
--client-key-file. An empty value removes one. If you add an address, pass the
token or the client certificate again.`,
		Example: "  pawl context set prod 10.0.0.1:8080,10.0.0.2:8080,10.0.0.3:8080\n  pawl context set prod 10.0.0.1:8080 --ca-file ca.pem --token-file token", Args: wantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !contextName.MatchString(args[0]) || args[0] == defaultContext {
				return usagef("name: %q is not allowed; use up to 63 letters, digits, dots, dashes and underscores, and not %q", args[0], defaultContext)
			}
			for a := range strings.SplitSeq(args[1], ",") {
				if !nodeAddress.MatchString(strings.TrimSpace(a)) {
					return usagef("addresses: %q is not HOST:PORT, http://HOST:PORT or https://HOST:PORT", a)
				}
			}
			f, err := readContexts()
			if err != nil {
				return err
			}
			if f.Contexts == nil {
				f.Contexts = map[string]clusterContext{}
			}
			if f.Contexts[args[0]], err = f.Contexts[args[0]].updated(cmd, args[1]); err != nil {
				return err
			}
			return saveContexts(g, cmd, f, "set context "+args[0]+" to "+args[1])
		},
	}
}

func newContextUse(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "use NAME", Short: "Switch to a context", Example: "  pawl context use prod\n  pawl context use default", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			f, err := contextsWith(args[0])
			if err != nil {
				return err
			}
			if d, _ := destinationOf(cmd); strings.HasPrefix(d.From, "PAWL_") {
				fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s is set and overrides the current context\n", d.From)
			}
			f.Current = args[0]
			return saveContexts(g, cmd, f, "make "+args[0]+" the current context")
		},
	}
}

func newContextDelete(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "delete NAME", Short: "Delete a context without changing its cluster", Example: "  pawl context delete prod", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == defaultContext {
				return usagef("name: the context %q cannot be deleted", defaultContext)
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

func contextsWith(name string) (*contextFile, error) {
	f, err := readContexts()
	if err != nil {
		return nil, err
	}
	if _, err := f.address(name); err != nil {
		return nil, &codedError{exitNotFound, err}
	}
	return f, nil
}

func saveContexts(g *globals, cmd *cobra.Command, f *contextFile, effect string) error {
	if isDryRun(cmd) {
		return printDryRun(g, cmd, effect)
	}
	if err := f.save(); err != nil {
		return err
	}
	return printContexts(g, cmd, f)
}

func newContextList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List contexts", Aliases: []string{"ls"}, Example: "  pawl context list", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f, err := readContexts()
			if err != nil {
				return err
			}
			return printContexts(g, cmd, f)
		},
	}
}

func printContexts(g *globals, cmd *cobra.Command, f *contextFile) error {
	current := cmp.Or(f.Current, defaultContext)
	var all []map[string]string
	for _, name := range f.names() {
		address, _ := f.address(name) // the name comes from the file
		all = append(all, map[string]string{"name": name, "address": address})
	}
	if g.json() {
		return printJSON(cmd, map[string]any{"contexts": all, "current": current, "file": f.path})
	}
	t := newTable(cmd.OutOrStdout(), "NAME", "CURRENT", "ADDRESS")
	for _, c := range all {
		t.wide(c["name"], yesNo(c["name"] == current), c["address"])
	}
	return t.flush()
}

func newContextShow(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "show", Short: "Show which cluster commands connect to, and why", Aliases: []string{"current"}, Example: "  pawl context show", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := destinationOf(cmd)
			if err != nil {
				return err
			}
			line := strings.TrimSpace(d.Address + ", from " + d.From + " " + d.Context)
			if d.Credential = g.credentials.String(); d.Credential != "" {
				line += ", with " + d.Credential
			}
			return done(g, cmd, d, line)
		},
	}
}
