package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

func (c clusterContext) credentials() credentials {
	return credentials{Token: c.Token, TokenFile: c.TokenFile, CAFile: c.CAFile, ClientCertFile: c.ClientCertFile, ClientKeyFile: c.ClientKeyFile}
}

// updated returns the context with new addresses, and with the credentials from the command's flags.
// It drops the previous credentials if an address is new, because they were not issued for that address.
func (c clusterContext) updated(cmd *cobra.Command, addresses string) (clusterContext, error) {
	flags := credentialsFromFlags(cmd)
	if flags.Keys != "" {
		return c, usagef(`keys: a context does not store the cluster key; run "pawl login ADDRESS --keys DIR" to get a token`)
	}
	if flags.Token != "" && flags.TokenFile != "" {
		return c, usagef("token: cannot be combined with --token-file")
	}
	if !includesAddresses(c.Address, addresses) {
		if c.credentials().identifies() && !flags.identifies() && !isDryRun(cmd) {
			fmt.Fprintln(cmd.ErrOrStderr(), `warning: the context has a new address, so its credential was removed; run "pawl login", or pass --token-file`)
		}
		c = clusterContext{CAFile: c.CAFile}
	}
	c.Address = addresses
	if cmd.Flag("token").Changed || cmd.Flag("token-file").Changed {
		c.Token, c.TokenFile = flags.Token, ""
	}
	for name, field := range map[string]*string{
		"token-file": &c.TokenFile, "ca-file": &c.CAFile, "client-cert-file": &c.ClientCertFile, "client-key-file": &c.ClientKeyFile,
	} {
		f := cmd.Flag(name)
		if !f.Changed {
			continue
		}
		if *field = f.Value.String(); *field == "" {
			continue
		}
		_, err := os.Stat(*field)
		if err == nil {
			*field, err = filepath.Abs(*field) // Later commands run in other directories.
		}
		if err != nil {
			return c, usagef("%s: %w", name, err)
		}
	}
	if (c.ClientCertFile == "") != (c.ClientKeyFile == "") {
		return c, usagef("client-cert-file: must be set together with --client-key-file")
	}
	return c, nil
}

// includesAddresses reports whether every address of the list part is also in the list all.
func includesAddresses(all, part string) bool {
	split := func(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }
	return !slices.ContainsFunc(split(part), func(a string) bool { return !slices.Contains(split(all), a) })
}
