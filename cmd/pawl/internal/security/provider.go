package security

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/transport/oidc"
)

// NewProvider returns the command "pawl provider".
func NewProvider(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("provider", "Manage OpenID Connect identity providers", "  pawl provider put sso.yaml", nil,
		newProviderPut(g), newProviderGet(g), newProviderList(g), newProviderDelete(g))
}

func newProviderPut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace an identity provider", Example: "  pawl provider put sso.yaml", Args: cli.WantArgs(1, 1),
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
			source, err := cli.ReadDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutProviderRequest{Source: source}
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Providers().Put(ctx, req)
				if err != nil {
					return err
				}
				for _, w := range res.Warnings {
					cli.PrintNote(g, cmd, "warning: "+cli.InLine(w))
				}
				return cli.PrintResult(g, cmd, res, "registered provider "+res.Provider.GetName())
			})
		},
	})
}

func newProviderGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show an identity provider, without its client secret", Example: "  pawl provider get sso > sso.yaml", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				p, err := findProvider(ctx, c, args[0])
				if err != nil {
					return err
				}
				source, err := providerDocument(p)
				if err != nil {
					return err
				}
				return cli.PrintSource(g, cmd, p, source)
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
	return nil, cli.Refusalf("not_found", "identity provider %q not found", name)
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

func newProviderList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List identity providers", Aliases: []string{"ls"}, Example: "  pawl provider list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Providers().List(ctx, &apiv1.ListProvidersRequest{})
				if err != nil || g.JSON() {
					return errors.Join(err, cli.PrintJSONIf(err == nil, cmd, res))
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "ISSUER", "LOGINS", "AUDIENCES")
				for _, p := range res.Providers {
					t.Row(p.Name, p.Issuer, cli.YesNo(p.ClientId != ""), strings.Join(p.Audiences, ","))
				}
				return t.Flush()
			})
		},
	}
}

func newProviderDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an identity provider with its logins and bindings", Example: "  pawl provider delete sso --dry-run", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteProviderRequest{Name: args[0]}
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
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
		var found []cli.Finding
		for _, p := range problems {
			found = append(found, cli.Finding{Path: p.Field, Message: p.Message})
		}
		return "", cli.NothingRegistered(found)
	}
	return cli.WouldSet(ctx, c, "provider", d.Provider.Name)
}

func wouldDeleteProvider(ctx context.Context, c *pawl.Client, name string) (string, error) {
	if _, err := findProvider(ctx, c, name); err != nil {
		return "", err
	}
	all, err := clusterBindings(ctx, c)
	if errors.Is(err, pawl.ErrPermissionDenied) { // deleting a provider does not need access.manage
		return "delete provider " + name + " with its logins and bindings", nil
	}
	bindings := slices.DeleteFunc(all, func(b *apiv1.Binding) bool {
		provider, ok := access.Subject(b.Subject).Provider()
		return !ok || provider != name
	})
	return fmt.Sprintf("delete provider %s with its logins and %s", name, cli.Count(len(bindings), "binding")), err
}
