package cli

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/spf13/cobra"
)

// Globals holds the flags that all commands share, and the settings that are derived from them. Each flag also has an
// environment variable.
type Globals struct {
	// Version is the version of this binary, and FullVersion also names its commit.
	Version, FullVersion string

	Address   string
	Output    string
	Timeout   time.Duration
	Discovery bool
	// Credentials come from the flags, the environment and the context.
	Credentials Credentials
	// ConnectTimeout replaces ConnectLimit if it is not 0.
	ConnectTimeout time.Duration

	// destination is the source of the address.
	destination Destination
	// Unaddressed is the error from selecting the cluster. It stops only commands that need one.
	Unaddressed error
	// Answer is the response that a command has printed. The hints are derived from it.
	Answer any
	// ReportedNamespace returns the namespace in which the cluster has served the command, or "". It is nil until the
	// command has connected.
	ReportedNamespace func() string
}

// AddFlags adds the global flags to root. Their values are validated, and the cluster is selected, before any command
// runs.
func (g *Globals) AddFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVar(&g.Address, "address", Env("PAWL_ADDR", DefaultAddress), "comma-separated client addresses of the cluster (PAWL_ADDR)")
	f.String("context", os.Getenv("PAWL_CONTEXT"), "name of the context to use; see pawl context (PAWL_CONTEXT)")
	f.StringP("namespace", "n", "", "namespace to use; see pawl namespace (PAWL_NAMESPACE)")
	f.StringVarP(&g.Output, "output", "o", Env("PAWL_OUTPUT", "table"), "output format: table or json (PAWL_OUTPUT)")
	g.Timeout = DefaultTimeout
	f.DurationVar(&g.Timeout, "timeout", g.Timeout, "request timeout (PAWL_TIMEOUT)")
	f.BoolVar(&g.Discovery, "discovery", true, "also use the addresses that nodes advertise; set to false behind a proxy or tunnel (PAWL_DISCOVERY)")
	credentialFlags(f)
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if v := os.Getenv("PAWL_DISCOVERY"); v != "" && !cmd.Flags().Changed("discovery") {
			if cmd.Root().PersistentFlags().Set("discovery", v) != nil {
				return Usagef("PAWL_DISCOVERY: found %q, want true or false", v)
			}
		}
		if v, ok := os.LookupEnv("PAWL_TIMEOUT"); ok && !cmd.Flags().Changed("timeout") {
			d, err := time.ParseDuration(v)
			if err != nil {
				return Usagef("PAWL_TIMEOUT: %q is not a duration such as 30s", v)
			}
			g.Timeout = d
		}
		if g.Output != "table" && g.Output != "json" {
			return Usagef("output: %q is not valid; use table or json", g.Output)
		}
		if g.Timeout <= 0 {
			return Usagef("timeout: must be greater than 0")
		}
		if cmd.Name() == cobra.ShellCompRequestCmd { // its flags are still to be read
			return nil
		}
		if err := refuseEmptySelectors(cmd, args); err != nil {
			return err
		}
		d, err := DestinationOf(cmd)
		var invalid error
		g.Credentials, invalid = credentialsOf(cmd, d)
		g.destination, g.Address, g.Unaddressed = d, d.Address, cmp.Or(err, invalid)
		root.SetContext(context.WithValue(cmd.Context(), globalsKey{}, g))
		root.SetErr(KeepingSelection(cmd, root.ErrOrStderr()))
		if s, ok := cmd.OutOrStdout().(*Screen); ok {
			s.colour = !g.JSON() && wantsColour(s)
		}
		return nil
	}
}

// Env returns the value of an environment variable, or otherwise if it is not set.
func Env(name, otherwise string) string {
	if v, ok := os.LookupEnv(name); ok {
		return v
	}
	return otherwise
}

// JSON reports whether the output format is JSON.
func (g *Globals) JSON() bool { return g.Output == "json" }

// DefaultTimeout is the default of --timeout.
const DefaultTimeout = 30 * time.Second
