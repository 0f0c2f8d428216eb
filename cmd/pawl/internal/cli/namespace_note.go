package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// AttachNamespaceNotes adds a note to the commands that an administrator could expect to cover the whole cluster. They
// print it if the cluster has several namespaces and the user has selected none.
func AttachNamespaceNotes(g *Globals, root *cobra.Command) {
	for _, path := range []string{"execution delete", "execution export", "queue pause", "queue resume", "retention set", "token revoke"} {
		c, _, _ := root.Find(strings.Fields(path))
		run := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			err := run(cmd, args)
			subject, _ := cmd.Flags().GetString("subject")
			if strings.HasPrefix(subject, "user:") { // A login is valid in all namespaces.
				return err
			}
			if name := reportedNamespace(cmd); name != "" && !IsOtherNamespace(name) && g.Namespace() == "" && !g.JSON() {
				fmt.Fprintln(cmd.ErrOrStderr(), "note: this command covers only the namespace default; select another one with --namespace")
			}
			return err
		}
	}
}
