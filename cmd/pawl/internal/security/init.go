package security

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
)

// NewInit returns the command "pawl init".
func NewInit(g *cli.Globals) *cobra.Command {
	var secretKeyFile string
	var ifMissing bool
	c := &cobra.Command{
		Use: "init DIR", Short: "Create the keys of a secure cluster",
		Long: `Create a key directory with three files:

  cluster.key  the cluster key, which admits peers and encrypts data
  ca.key       the key of the built-in CA, encrypted with the cluster key
  ca.pem       the certificate of the CA, which clients need; it is public

Copy the directory to every node, and start each node with --keys DIR. The
command never overwrites a file. If your cluster already has a secret_key_file,
pass it with --secret-key-file, so that the stored secrets stay readable.`,
		Example: "  pawl init ./keys\n  pawl init ./keys --secret-key-file /etc/pawl/secret.key", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if ifMissing && args[0] != "" && keydir.CheckUnused(args[0]) != nil {
				return keepKeys(cmd, g, args[0])
			}
			return initKeys(cmd, g, args[0], secretKeyFile)
		},
	}
	c.Flags().BoolVar(&ifMissing, "if-missing", false, "succeed without a change if the directory already has valid keys")
	c.Flags().StringVar(&secretKeyFile, "secret-key-file", "", "existing file with the keys for secrets, which become the cluster keys")
	return cli.WithDryRun(c)
}

// keepKeys succeeds only for a complete directory, so that a script does not continue with damaged keys.
func keepKeys(cmd *cobra.Command, g *cli.Globals, dir string) error {
	contents, err := keydir.Read(dir)
	if err != nil {
		return fmt.Errorf("the keys in %s are incomplete or unreadable; restore the directory from your copy: %w", dir, err)
	}
	report := describeKeys(dir, contents)
	return cli.PrintResult(g, cmd, report, fmt.Sprintf("%s already has cluster key %s; nothing was changed", dir, report.ClusterKeys[0].ID))
}

func initKeys(cmd *cobra.Command, g *cli.Globals, dir, secretKeyFile string) (err error) {
	if dir == "" {
		return cli.Usagef("DIR: is empty")
	}
	var ring *keyring.Ring
	if cmd.Flags().Changed("secret-key-file") {
		if ring, err = keyring.ReadFile(secretKeyFile); err != nil {
			return cli.Usagef("secret-key-file: %w", err)
		}
	}
	var contents *keydir.Contents
	if cli.IsDryRun(cmd) {
		err = keydir.CheckUnused(dir)
	} else {
		contents, err = keydir.Create(dir, ring)
	}
	switch {
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf(`%w; pawl init never overwrites keys. Choose another directory, or rotate the keys with "pawl keys"`, err)
	case err != nil:
		return err
	case cli.IsDryRun(cmd):
		return cli.PrintDryRun(g, cmd, "create a cluster key and a CA in "+dir)
	}
	report := describeKeys(dir, contents)
	if len(report.ClusterKeys) > 1 {
		fmt.Fprintf(cmd.ErrOrStderr(), "pawl: warning: each of the %d keys in %s now gives full access to the cluster; "+
			"retire the older ones when \"pawl cluster status\" shows that it is safe\n", len(report.ClusterKeys), secretKeyFile)
	}
	return cli.PrintResult(g, cmd, report, fmt.Sprintf(`created cluster key %s and CA %s in %s

Keep a copy of this directory in a safe place. Without it, data directories and
backups cannot be read. Anyone who has it has full access to the cluster.

Next, copy the directory to each node, start the nodes, and log in:
  pawl server --keys %s --data ./data --expect 1
  pawl login https://%s --keys %[4]s
Clients need only a token and %[6]s.`,
		report.ClusterKeys[0].ID, report.CAs[0].ID, dir, cli.ShellWord(dir), cli.DefaultAddress, filepath.Join(dir, keyring.CAFile)))
}
