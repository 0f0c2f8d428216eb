package security

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

// loginContext returns the name of the context that a login saves, its old settings, and its new settings
// without a token.
func loginContext(cmd *cobra.Command, args []string, withKeys bool) (name string, old, next cli.ClusterContext, err error) {
	f, err := cli.ReadContexts()
	if err != nil {
		return "", old, next, err
	}
	name, addresses, err := loginDestination(cmd, args)
	if err != nil {
		return "", old, next, err
	}
	if name = cmp.Or(name, nameFor(f, addresses)); !contextName.MatchString(name) || name == cli.DefaultContext {
		return "", old, next, cli.Usagef("context: %q is not allowed; use up to 63 letters, digits, dots, dashes and underscores, and not %q", name, cli.DefaultContext)
	}
	if old = f.Contexts[name]; hasAddresses(old, addresses) {
		next = cli.ClusterContext{Namespace: old.Namespace, CAFile: old.CAFile, ClientCertFile: old.ClientCertFile, ClientKeyFile: old.ClientKeyFile}
	}
	if cmd.Flag("namespace").Changed {
		if next.Namespace, _, err = cli.NamespaceOf(cmd, cli.Destination{}); err != nil {
			return "", old, next, err
		}
	}
	flags := cli.CredentialsFromFlags(cmd)
	next.CAFile = absolutePath(cmp.Or(flags.CAFile, os.Getenv("PAWL_CA_FILE"), next.CAFile))
	next.ClientCertFile = absolutePath(cmp.Or(flags.ClientCertFile, next.ClientCertFile))
	next.ClientKeyFile = absolutePath(cmp.Or(flags.ClientKeyFile, next.ClientKeyFile))
	next.Address = withSchemes(addresses, withKeys || next.CAFile != "" || next.ClientCertFile != "")
	return name, old, next, nil
}

// loginDestination returns the addresses of a login, and the name of its context if the person has chosen one.
func loginDestination(cmd *cobra.Command, args []string) (name, addresses string, err error) {
	switch {
	case len(args) == 0:
		d, err := cli.DestinationOf(cmd)
		if err != nil {
			return "", "", err
		}
		if addresses = d.Address; d.Context != cli.DefaultContext {
			name = d.Context
		}
	case cmd.Flag("address").Changed:
		return "", "", cli.Usagef("address: pass it either as the argument or with --address")
	default:
		if addresses = args[0]; cmd.Flag("context").Changed {
			name = cli.FlagText(cmd, "context")
		}
	}
	for a := range strings.SplitSeq(addresses, ",") {
		if _, err := url.Parse(withSchemes(a, true)); err != nil || !nodeAddress.MatchString(strings.TrimSpace(a)) {
			return "", "", cli.Usagef("addresses: %q is not HOST:PORT, https://HOST or https://HOST:PORT", a)
		}
	}
	return name, addresses, nil
}

// nameFor returns the context that has the addresses, or else an unused name that is based on the first host.
func nameFor(f *cli.ContextFile, addresses string) string {
	for _, name := range append([]string{f.Current}, f.Names()...) {
		if name != cli.DefaultContext && hasAddresses(f.Contexts[name], addresses) {
			return name
		}
	}
	u, _ := url.Parse("//" + hostsOf(addresses)[0]) // loginDestination has validated it
	host := u.Hostname()
	if host = host[:min(len(host), 58)]; !contextName.MatchString(host) || host == cli.DefaultContext {
		host = "cluster"
	}
	name := host
	for n := 2; f.Contexts[name].Address != ""; n++ {
		name = fmt.Sprint(host, "-", n)
	}
	return name
}

// hasAddresses reports whether a context has exactly these addresses, with any scheme.
func hasAddresses(c cli.ClusterContext, addresses string) bool {
	return slices.Equal(hostsOf(c.Address), hostsOf(addresses))
}

func hostsOf(addresses string) (hosts []string) {
	for a := range strings.SplitSeq(withSchemes(addresses, true), ",") {
		_, host, _ := strings.Cut(a, "://")
		hosts = append(hosts, host)
	}
	return hosts
}

// withSchemes converts addresses to URLs. Like the SDK, it assumes plain text only on loopback without TLS settings.
func withSchemes(addresses string, useTLS bool) string {
	list := strings.Split(addresses, ",")
	for i, a := range list {
		a = strings.TrimSuffix(strings.TrimSpace(a), "/")
		at, err := netip.ParseAddrPort(a)
		switch loopback := err == nil && at.Addr().IsLoopback() || strings.HasPrefix(a, "localhost:"); {
		case strings.Contains(a, "://"):
			list[i] = a
		case loopback && !useTLS:
			list[i] = "http://" + a
		default:
			list[i] = "https://" + a
		}
	}
	return strings.Join(list, ",")
}

func absolutePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		return absolute
	}
	return path
}

// saveContext reads the context file again, because another command may have changed it during the login.
func saveContext(name string, c cli.ClusterContext, makeCurrent bool) error {
	f, err := cli.ReadContexts()
	if err != nil {
		return err
	}
	if f.Contexts == nil {
		f.Contexts = map[string]cli.ClusterContext{}
	}
	if f.Contexts[name] = c; makeCurrent {
		f.Current = name
	}
	return f.Save()
}

// overridingVariables returns the environment variables that prevent later commands from using a context.
func overridingVariables(name string) (variables []string) {
	if _, set := os.LookupEnv("PAWL_ADDR"); set {
		variables = append(variables, "PAWL_ADDR")
	}
	if cmp.Or(os.Getenv("PAWL_CONTEXT"), name) != name {
		variables = append(variables, "PAWL_CONTEXT")
	}
	switch c := cli.CredentialsFromEnvironment(); {
	case c.Token != "":
		variables = append(variables, "PAWL_TOKEN")
	case c.TokenFile != "":
		variables = append(variables, "PAWL_TOKEN_FILE")
	case c.ClientCertFile != "":
		variables = append(variables, "PAWL_CLIENT_CERT_FILE")
	}
	return variables
}
