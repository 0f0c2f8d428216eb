package operate

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/server"
)

// withServerConfig adds --config to a command that reads a data directory or a backup.
func withServerConfig(c *cobra.Command) *cobra.Command {
	c.Flags().String("config", "", "the node's YAML configuration file, for its cluster key (PAWL_CONFIG)")
	return c
}

// withBackupKeys adds the flags that backupKeys reads.
func withBackupKeys(c *cobra.Command) *cobra.Command {
	c.Flags().String("identity", "", "age identity file with the private key of a backup recipient")
	return withServerConfig(c)
}

// serverConfig returns the settings that a server would get from --config, the environment and --keys.
func serverConfig(cmd *cobra.Command) (server.Config, error) {
	cfg, file := server.Defaults(), cli.FlagText(cmd, "config")
	if file == "" {
		file = os.Getenv("PAWL_CONFIG")
	}
	if file != "" {
		if err := cfg.File(file); err != nil {
			return cfg, err
		}
	}
	if err := cfg.Environment(os.LookupEnv); err != nil || !cmd.Flags().Changed("keys") {
		return cfg, err
	}
	return cfg, cfg.Set("keys", cli.FlagText(cmd, "keys"), "flag --keys")
}

// offlineKeys reads the cluster key as a server does. It returns nil if none is configured.
func offlineKeys(cmd *cobra.Command) (*keyring.Source, error) {
	cfg, err := serverConfig(cmd)
	if err != nil {
		return nil, err
	}
	return cfg.ClusterKeys()
}

// backupKeys returns the cluster key and the identities with which a command decrypts backups.
func backupKeys(cmd *cobra.Command) (keys backup.Keys, err error) {
	name := cli.FlagText(cmd, "identity")
	if keys.Cluster, err = offlineKeys(cmd); err != nil || name == "" {
		return keys, err
	}
	f, err := os.Open(name)
	if err != nil {
		return keys, cli.Usagef("identity: %w", err)
	}
	defer f.Close()
	if err := keys.AddIdentities(f); err != nil {
		return keys, cli.Usagef("identity: %s: %w", name, err)
	}
	return keys, nil
}

// recoveryKeys returns the cluster key of a stopped node, and an Encryptor for its backup. Both are nil if
// no key is configured.
func recoveryKeys(cmd *cobra.Command) (*keyring.Source, *backup.Encryptor, error) {
	cfg, err := serverConfig(cmd)
	if err != nil {
		return nil, nil, err
	}
	keys, err := cfg.ClusterKeys()
	if err != nil {
		return nil, nil, err
	}
	recipients, err := cfg.BackupRecipients(keys)
	return keys, backup.NewEncryptor(keys, recipients), err
}
