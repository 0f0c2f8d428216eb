package cli

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/sdk"
)

// NamespaceVariable is the environment variable that selects a namespace.
const NamespaceVariable = "PAWL_NAMESPACE"

// NamespaceOf returns the namespace that a command selects for a destination, and the setting that selected it. Both
// are empty if there is none. The flag overrides the variable, which overrides the context unless --context selected it.
// An invalid name is a usage error.
func NamespaceOf(cmd *cobra.Command, d Destination) (name, from string, err error) {
	variable := os.Getenv(NamespaceVariable)
	switch flag := cmd.Root().PersistentFlags().Lookup("namespace"); {
	case flag.Changed && flag.Value.String() == "": // An unset shell variable must not select another namespace.
		return "", "", Usagef("namespace: is empty; give a name such as default, or omit --namespace")
	case flag.Changed:
		name, from = flag.Value.String(), "--namespace"
	case d.Saved.Namespace != "" && (variable == "" || d.From == "--context"):
		name, from = d.Saved.Namespace, "the context "+d.Context
	case variable != "":
		name, from = variable, NamespaceVariable
	default:
		return "", "", nil
	}
	return name, from, checkNamespaceName(strings.TrimPrefix(from, "--"), name)
}

func checkNamespaceName(setting, name string) error {
	if fsm.CheckNamespaceName(setting, name) != nil {
		return Usagef("%s: %q is not a namespace name; use 1 to 63 lower-case letters, digits or hyphens, with no hyphen at the start or end", setting, name)
	}
	return nil
}

// IsOtherNamespace reports whether a name selects a namespace other than the default one.
func IsOtherNamespace(name string) bool { return name != "" && name != fsm.DefaultNamespaceName }

// NamespacePath returns the URL path prefix that selects a namespace, or "" for the default one.
func NamespacePath(name string) string {
	if !IsOtherNamespace(name) {
		return ""
	}
	return "/ns/" + name
}

// InNamespace returns " in namespace NAME" for the end of a message, or "" for the default namespace.
func InNamespace(name string) string {
	if !IsOtherNamespace(name) {
		return ""
	}
	return " in namespace " + name
}

// selectedNamespace returns the namespace of a command that has already connected, so its settings are valid.
func selectedNamespace(cmd *cobra.Command) string {
	d, _ := DestinationOf(cmd)
	name, _, _ := NamespaceOf(cmd, d)
	return name
}

// IgnoreNamespaceIn makes the commands at these paths, and their child processes, ignore PAWL_NAMESPACE. It is for commands
// that start a temporary cluster.
func IgnoreNamespaceIn(root *cobra.Command, paths ...string) {
	for _, path := range paths {
		c, _, _ := root.Find(strings.Fields(path))
		c.PreRunE = ignoreNamespace
	}
}

func ignoreNamespace(cmd *cobra.Command, _ []string) error {
	if cmd.Flag("namespace").Changed && IsOtherNamespace(FlagText(cmd, "namespace")) {
		return Usagef("namespace: %s starts a temporary cluster, which has only the namespace default; omit --namespace", cmd.CommandPath())
	}
	return os.Unsetenv(NamespaceVariable)
}

// RequireNamespaces refuses a cluster that does not support namespaces. Call it before NamespaceService, because a
// client retries a call that a node does not have until its timeout.
func RequireNamespaces(ctx context.Context, c *pawl.Client) error {
	switch has, err := HasFeature(ctx, c, "namespaces"); {
	case has, errors.Is(err, pawl.ErrNoNamespace): // The selected namespace may be the one to create.
		return nil
	case err != nil:
		return err
	}
	return Refusalf("namespaces_unsupported", "the cluster does not support namespaces; upgrade every node")
}

// Namespace returns the namespace that the user has selected, or "".
func (g *Globals) Namespace() string { return g.Credentials.Namespace }
