package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/transport/oidc"
)

func newProvider(g *globals) *cobra.Command {
	return group("provider", "Manage OpenID Connect identity providers", "  pawl provider put sso.yaml", nil,
		newProviderPut(g), newProviderGet(g), newProviderList(g), newProviderDelete(g))
}

func newProviderPut(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace an identity provider", Example: "  pawl provider put sso.yaml", Args: wantArgs(1, 1),
		Long: `Register an identity provider from a JSON or YAML file, such as:

  name: sso
  issuer: https://id.example.org
  client_id: pawl          # enables logins
  client_secret: SECRET    # omit it to keep the stored secret
  audiences: [pawl-api]    # enables JWTs of workloads

The optional fields are display_name, redirect_url, scopes, subject_claim,
groups_claim, algorithms, jwks, jwks_url and ca. The client secret is stored
encrypted, and is never shown.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := readDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutProviderRequest{Source: source}
			return g.change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Providers().Put(ctx, req)
				if err != nil {
					return err
				}
				for _, w := range res.Warnings {
					explain(g, cmd, "warning: "+inLine(w))
				}
				return done(g, cmd, res, "registered provider "+res.Provider.GetName())
			})
		},
	})
}

func newProviderGet(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show an identity provider, without its client secret", Example: "  pawl provider get sso > sso.yaml", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				p, err := findProvider(ctx, c, args[0])
				if err != nil {
					return err
				}
				source, err := providerDocument(p)
				if err != nil {
					return err
				}
				return printSource(g, cmd, p, source)
			})
		},
	}
}

func findProvider(ctx context.Context, c *pawl.Client, name string) (*apiv1.Provider, error) {
	res, err := c.Providers().List(ctx, &apiv1.ListProvidersRequest{})
	if err != nil {
		return nil, err
	}
	for _, p := range res.Providers {
		if p.Name == name {
			return p, nil
		}
	}
	return nil, refusalf("not_found", "identity provider %q not found", name)
}

// providerDocument returns a provider as YAML that "pawl provider put" accepts.
func providerDocument(p *apiv1.Provider) (string, error) {
	text, err := yaml.Marshal(struct {
		Name         string   `yaml:"name"`
		DisplayName  string   `yaml:"display_name,omitempty"`
		Issuer       string   `yaml:"issuer"`
		ClientID     string   `yaml:"client_id,omitempty"`
		RedirectURL  string   `yaml:"redirect_url,omitempty"`
		Scopes       []string `yaml:"scopes,omitempty,flow"`
		Audiences    []string `yaml:"audiences,omitempty,flow"`
		Algorithms   []string `yaml:"algorithms,flow"`
		SubjectClaim string   `yaml:"subject_claim,omitempty"`
		GroupsClaim  string   `yaml:"groups_claim"`
		JWKS         string   `yaml:"jwks,omitempty"`
		JWKSURL      string   `yaml:"jwks_url,omitempty"`
		CA           string   `yaml:"ca,omitempty"`
	}{p.Name, p.DisplayName, p.Issuer, p.ClientId, p.RedirectUrl, p.Scopes, p.Audiences, p.Algorithms, p.SubjectClaim, p.GroupsClaim, p.Jwks, p.JwksUrl, p.Ca})
	if p.HasClientSecret {
		text = append(text, "# client_secret is set; a document without it keeps the stored secret\n"...)
	}
	return strings.TrimSuffix(string(text), "\n"), err
}

func newProviderList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List identity providers", Aliases: []string{"ls"}, Example: "  pawl provider list", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Providers().List(ctx, &apiv1.ListProvidersRequest{})
				if err != nil || g.json() {
					return errors.Join(err, printIf(err == nil, cmd, res))
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "ISSUER", "LOGINS", "AUDIENCES")
				for _, p := range res.Providers {
					t.row(p.Name, p.Issuer, yesNo(p.ClientId != ""), strings.Join(p.Audiences, ","))
				}
				return t.flush()
			})
		},
	}
}

func newProviderDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an identity provider with its logins and bindings", Example: "  pawl provider delete sso --dry-run", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteProviderRequest{Name: args[0]}
			return g.change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Providers().Delete(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, "deleted")
			})
		},
	})
}

func wouldPutProvider(ctx context.Context, c *pawl.Client, source string) (string, error) {
	d, problems := oidc.ParseDocument([]byte(source))
	if d == nil {
		var found []finding
		for _, p := range problems {
			found = append(found, finding{Path: p.Field, Message: p.Message})
		}
		return "", nothingRegistered(found)
	}
	return wouldSet(ctx, c, "provider", d.Provider.Name)
}

func wouldDeleteProvider(ctx context.Context, c *pawl.Client, name string) (string, error) {
	if _, err := findProvider(ctx, c, name); err != nil {
		return "", err
	}
	res, err := c.Access().ListBindings(ctx, &apiv1.ListBindingsRequest{})
	if errors.Is(err, pawl.ErrPermissionDenied) { // deleting a provider does not need access.manage
		return "delete provider " + name + " with its logins and bindings", nil
	}
	bindings := slices.DeleteFunc(res.GetBindings(), func(b *apiv1.Binding) bool {
		provider, ok := access.Subject(b.Subject).Provider()
		return !ok || provider != name
	})
	return fmt.Sprintf("delete provider %s with its logins and %s", name, count(len(bindings), "binding")), err
}
