package security

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/keyring/keydir"
)

// NewKeys returns the command "pawl keys".
func NewKeys(g *cli.Globals) *cobra.Command {
	c := cli.NewGroup("keys", "List and rotate the cluster key and the built-in CA",
		"  pawl keys list --keys ./keys\n  pawl keys add --keys ./keys\n  pawl keys add --ca --keys ./keys", nil,
		newKeysList(g), newKeysAdd(g), newKeysPromote(g), newKeysRetire(g))
	c.Long = `These commands edit the key directory in --keys or PAWL_KEYS, and do not contact
the cluster. A rotation has three steps: add, promote and retire. After each
step, copy the directory to every node. Nodes reload it without a restart.`
	return c
}

// keysReport describes a key directory without its secrets.
type keysReport struct {
	Directory   string     `json:"directory"`
	ClusterKeys []keyEntry `json:"clusterKeys"`
	CAs         []keyEntry `json:"cas"`
	Changed     string     `json:"changed,omitempty"` // the id that the command added, promoted or retired
	Advice      string     `json:"advice,omitempty"`
}

type keyEntry struct {
	ID      string `json:"id"`
	Primary bool   `json:"primary"`
	Expires string `json:"expires,omitempty"`
}

func describeKeys(dir string, c *keydir.Contents) keysReport {
	r := keysReport{Directory: dir}
	for i, id := range c.IDs(keydir.ClusterKey) {
		r.ClusterKeys = append(r.ClusterKeys, keyEntry{ID: id, Primary: i == 0})
	}
	for i, a := range c.Authorities {
		r.CAs = append(r.CAs, keyEntry{ID: a.ID(), Primary: i == 0, Expires: a.Certificate.NotAfter.UTC().Format(time.RFC3339)})
	}
	return r
}

// readKeyDirectory reads the directory that --keys or PAWL_KEYS names.
func readKeyDirectory(g *cli.Globals) (*keydir.Contents, error) {
	if g.Credentials.Keys == "" {
		return nil, cli.Usagef("keys: pass the key directory with --keys DIR, or set PAWL_KEYS")
	}
	contents, err := keydir.Read(g.Credentials.Keys)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, cli.Usagef(`keys: %w; "pawl init DIR" creates a key directory`, err)
	}
	return contents, err
}

func newKeysList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the ids of the cluster keys and CAs", Aliases: []string{"ls"}, Example: "  pawl keys list --keys ./keys", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			contents, err := readKeyDirectory(g)
			if err != nil {
				return err
			}
			r := describeKeys(g.Credentials.Keys, contents)
			if g.JSON() {
				return cli.PrintJSON(cmd, r)
			}
			t := cli.NewTable(cmd.OutOrStdout(), "KIND", "ID", "PRIMARY", "EXPIRES")
			for _, k := range r.ClusterKeys {
				t.Row("cluster-key", k.ID, cli.YesNo(k.Primary), "never")
			}
			for _, k := range r.CAs {
				t.Row("ca", k.ID, cli.YesNo(k.Primary), k.Expires)
			}
			return t.Flush()
		},
	}
}

// rotationStep is one of the three commands of a rotation.
type rotationStep struct {
	past   string // "added"
	change func(c *keydir.Contents, kind keydir.Kind, id string) (string, error)
	advice map[keydir.Kind]string
}

func newKeysAdd(g *cli.Globals) *cobra.Command {
	return withRotationStep(g, &cobra.Command{
		Use: "add", Short: "Add a cluster key or a CA without using it yet", Args: cli.NoArgs,
		Example: "  pawl keys add --keys ./keys\n  pawl keys add --ca --keys ./keys",
	}, rotationStep{
		past:   "added",
		change: func(c *keydir.Contents, kind keydir.Kind, _ string) (string, error) { return c.Add(kind) },
		advice: map[keydir.Kind]string{
			keydir.ClusterKey: "Copy the directory to every node. When \"pawl cluster status\" shows the new key\non all nodes, run \"pawl keys promote\".",
			keydir.CA:         "Copy the new ca.pem to every client, and then run \"pawl keys promote --ca\".",
		},
	})
}

func newKeysPromote(g *cli.Globals) *cobra.Command {
	return withRotationStep(g, &cobra.Command{
		Use: "promote [KEY]", Short: "Make a cluster key or a CA the primary one", Args: cli.WantArgs(0, 1),
		Long: `The primary cluster key encrypts new data, and the primary CA signs the nodes'
certificates. KEY is an id from "pawl keys list". It is optional if only one key
is not primary.`,
		Example: "  pawl keys promote --keys ./keys\n  pawl keys promote 1a2b3c4d --ca --keys ./keys",
	}, rotationStep{
		past: "promoted", change: (*keydir.Contents).Promote,
		advice: map[keydir.Kind]string{
			keydir.ClusterKey: "Copy the directory to every node. When \"pawl cluster status\" shows that the old\nkey is safe to retire, run \"pawl keys retire\".",
			keydir.CA:         "Copy the directory to every node, and then run \"pawl keys retire --ca\".",
		},
	})
}

func newKeysRetire(g *cli.Globals) *cobra.Command {
	return withRotationStep(g, &cobra.Command{
		Use: "retire [KEY]", Short: "Remove a cluster key or a CA that is not primary", Args: cli.WantArgs(0, 1),
		Long: `Backups that were written while a cluster key was primary can be restored only
with that key. The command therefore saves it as retired-KEY.key in the key
directory; nodes ignore that file. KEY is an id from "pawl keys list". It is
optional if only one key is not primary.`,
		Example: "  pawl keys retire --keys ./keys\n  pawl keys retire 1a2b3c4d --ca --keys ./keys",
	}, rotationStep{
		past: "retired", change: (*keydir.Contents).Retire,
		advice: map[keydir.Kind]string{
			keydir.ClusterKey: `Warning: older backups, secrets and stopped nodes may still need this key, so it
was saved as RETIRED_FILE. Move that file to a safe place, and keep it
while "pawl backup list STORE" lists the key. When "pawl cluster status" shows
that the key is safe to retire, copy the directory to every node. If the key was
leaked, also rotate the CA.`,
			keydir.CA: "Copy the directory to every node, and the new ca.pem to every client.",
		},
	})
}

func withRotationStep(g *cli.Globals, c *cobra.Command, step rotationStep) *cobra.Command {
	isCA := c.Flags().Bool("ca", false, "change the built-in CA instead of the cluster key")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		kind, id := keydir.ClusterKey, cmd.Flags().Arg(0)
		if *isCA {
			kind = keydir.CA
		}
		if len(args) == 1 && id == "" {
			return cli.Usagef("KEY: is empty")
		}
		change := func(contents *keydir.Contents) (err error) {
			if id, err = step.change(contents, kind, id); err != nil {
				return &cli.CodedError{Code: cli.ExitRefused, Err: err}
			}
			return nil
		}
		contents, err := readKeyDirectory(g)
		if err != nil {
			return err
		}
		if cli.IsDryRun(cmd) {
			if err := change(contents); err != nil {
				return err
			}
			if cmd.Name() == "add" {
				return cli.PrintDryRun(g, cmd, fmt.Sprintf("add a %s", kind))
			}
			return cli.PrintDryRun(g, cmd, fmt.Sprintf("%s %s %s", cmd.Name(), kind, id))
		}
		if contents, err = keydir.Edit(g.Credentials.Keys, change); err != nil {
			return err
		}
		r := describeKeys(g.Credentials.Keys, contents)
		advice := strings.ReplaceAll(step.advice[kind], "RETIRED_FILE", keydir.RetiredFile(r.Directory, id))
		r.Changed, r.Advice = id, cli.InLine(advice)
		return cli.PrintResult(g, cmd, r, fmt.Sprintf("%s %s %s\n%s", step.past, kind, id, advice))
	}
	return cli.WithDryRun(c)
}
