package security

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// maxTokenInput limits the standard input of --with-token.
const maxTokenInput = 64 << 10

var errNoLoginNeeded = cli.Refusalf("conflict", `the cluster does not require a key, so it has no logins; save its address with "pawl context set", or secure it with "pawl init"`)

type loginOptions struct {
	provider             string
	noBrowser, withToken bool
	keys                 string // the key directory, for a login as the administrator
}

// NewLogin returns the command "pawl login".
func NewLogin(g *cli.Globals) *cobra.Command {
	o := &loginOptions{}
	c := &cobra.Command{
		Use: "login [ADDRESSES]", Short: "Log in to a cluster, and save it as the current context", Args: cli.WantArgs(0, 1),
		Long: `Log in to a cluster in one of three ways:

  by default    with single sign-on in a browser
  --with-token  with a token from standard input
  --keys DIR    as the account admin, which is created or repaired if necessary

The address, the CA file and the token are saved in a context, which becomes the
current one. --context sets its name; the default is the host name. Without an
address, the command logs in to the current context again.

The context also saves --namespace. If you pass none, and have no role in the
namespace default, it saves a namespace in which you have one.`,
		Example: "  pawl login https://10.0.0.1:8080 --keys ./keys\n  pawl login https://pawl.example.org\n  pawl login 10.0.0.1:8080 --ca-file ca.pem --with-token < token",
		RunE:    func(cmd *cobra.Command, args []string) error { return runLogin(g, cmd, args, o) },
	}
	c.Flags().StringVar(&o.provider, "provider", "", "identity provider to use, if the cluster has several")
	c.Flags().BoolVar(&o.noBrowser, "no-browser", false, "print the login URL without opening a browser")
	c.Flags().BoolVar(&o.withToken, "with-token", false, "read a token from standard input")
	return cli.WithDryRun(c)
}

func runLogin(g *cli.Globals, cmd *cobra.Command, args []string, o *loginOptions) error {
	if err := o.selectMethod(cmd); err != nil {
		return err
	}
	name, old, next, err := loginContext(cmd, args, o.keys != "")
	if err != nil {
		return err
	}
	if cli.IsDryRun(cmd) {
		return cli.PrintDryRun(g, cmd, "log in to "+next.Address+", and save the token in context "+name)
	}
	if next.Token, err = o.obtainToken(g.WithContext(next), cmd); err != nil {
		return err
	}
	who, err := verifyLogin(g, cmd, &next, o.keys)
	if err != nil {
		return err
	}
	if err := saveContext(name, next, true); err != nil {
		return err
	}
	if old.Token != "" && old.Token != next.Token && old.Address == next.Address {
		// The replaced token has usually expired, so a failure is not worth a warning.
		replaced := next
		replaced.Token = old.Token
		_, _ = revokeLogin(g.WithContext(replaced), cmd)
	}
	for _, variable := range overridingVariables(name) {
		cli.PrintNote(g, cmd, "warning: "+variable+" is set and overrides the context")
	}
	if variable := os.Getenv(cli.NamespaceVariable); variable != "" && variable != who.Namespace {
		cli.PrintNote(g, cmd, "warning: "+cli.NamespaceVariable+" is set and overrides the namespace of the context")
	}
	return printLogin(g, cmd, who, name, next.Address)
}

func (o *loginOptions) selectMethod(cmd *cobra.Command) error {
	o.keys = cli.FlagText(cmd, "keys")
	inBrowser := o.provider != "" || o.noBrowser
	switch {
	case cmd.Flag("token").Changed || cmd.Flag("token-file").Changed:
		return cli.Usagef("token: pass it on standard input, with --with-token")
	case cmd.Flag("keys").Changed && o.keys == "":
		return cli.Usagef("keys: is empty")
	case o.keys != "" && (o.withToken || inBrowser), o.withToken && inBrowser:
		return cli.Usagef("choose one way to log in: --keys, --with-token, or the browser with --provider and --no-browser")
	case !o.withToken && !inBrowser:
		o.keys = cmp.Or(o.keys, os.Getenv("PAWL_KEYS"))
	}
	return nil
}

func (o *loginOptions) obtainToken(g *cli.Globals, cmd *cobra.Command) (token string, err error) {
	switch {
	case o.withToken:
		return readToken(cmd)
	case o.keys == "":
		return signInWithProvider(g, cmd, o)
	}
	g.Credentials.Keys, g.Credentials.Root = o.keys, true
	g.ConnectTimeout = g.Timeout // the cluster may still be bootstrapping
	err = g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		admin := Administrator{Name: AdminAccount, Label: adminTokenLabel, notify: func(line string) { cli.PrintNote(g, cmd, line) }}
		issued, err := admin.IssueToken(ctx, c)
		token = issued.GetSecret()
		return err
	})
	return token, err
}

// readToken reads a token from standard input. A terminal does not echo it.
func readToken(cmd *cobra.Command) (string, error) {
	var text []byte
	var err error
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		text, err = promptForToken(cmd, int(in.Fd()))
	} else {
		text, err = cli.ReadText(cmd, cli.StandardInput, maxTokenInput)
	}
	if err != nil {
		return "", err
	}
	// The output of "pawl token create" has the token in a line PAWL_TOKEN=VALUE.
	words := strings.Fields(string(text))
	for _, word := range words {
		if token, ok := strings.CutPrefix(word, "PAWL_TOKEN="); ok {
			words = []string{token}
		}
	}
	if len(words) != 1 || words[0] == "" {
		return "", cli.Usagef("token: standard input must contain exactly one token")
	}
	return words[0], nil
}

// promptForToken uses raw mode, in which Ctrl-C ends the prompt and a long JWT is not truncated.
func promptForToken(cmd *cobra.Command, fd int) ([]byte, error) {
	state, err := term.MakeRaw(fd)
	if err != nil {
		return nil, err
	}
	defer func() { _ = term.Restore(fd, state) }() // nothing else can repair the terminal
	line, err := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{cmd.InOrStdin(), os.Stderr}, "").ReadPassword("Token: ")
	if errors.Is(err, io.EOF) {
		return nil, cli.ErrInterrupted
	}
	return []byte(line), err
}

// verifyLogin returns the caller of a new context. After a login with a key directory it also selects the CA
// file, because the nodes may use either the built-in CA or the operator's certificate.
func verifyLogin(g *cli.Globals, cmd *cobra.Command, c *cli.ClusterContext, keys string) (who *apiv1.WhoAmIResponse, err error) {
	caFiles := []string{c.CAFile}
	if builtIn, err := filepath.Abs(filepath.Join(keys, keyring.CAFile)); keys != "" && err == nil {
		if _, err := os.Stat(builtIn); err == nil && cmd.Flag("ca-file").Changed {
			caFiles = append(caFiles, builtIn)
		} else if err == nil {
			caFiles = slices.Insert(caFiles, 0, builtIn)
		}
	}
	for _, c.CAFile = range caFiles {
		who, err = whoLoggedIn(g, cmd, c)
		if !errors.Is(err, pawl.ErrTLS) {
			break
		}
	}
	if err == nil && who.Subject == string(access.Anonymous) {
		err = cli.Refusalf("unauthenticated", "the cluster is in the open mode, and has ignored the token; check the token, and that the nodes run with --keys")
	}
	return who, err
}

// whoLoggedIn returns the caller of a context. If the context selects no namespace, and the caller has roles only in
// other namespaces, it selects the first of them.
func whoLoggedIn(g *cli.Globals, cmd *cobra.Command, c *cli.ClusterContext) (who *apiv1.WhoAmIResponse, err error) {
	var others []string
	login := g.WithContext(*c)
	login.Credentials.Namespace = c.Namespace
	err = login.Call(cmd, func(ctx context.Context, client *pawl.Client) (err error) {
		if who, err = client.Access().WhoAmI(ctx, &apiv1.WhoAmIRequest{}); err == nil && c.Namespace == "" {
			others = namespacesWithRoles(ctx, client, who)
		}
		return err
	})
	if len(others) == 0 {
		return who, err
	}
	if c.Namespace = others[0]; len(others) > 1 {
		cli.PrintNote(g, cmd, "you have roles in the namespaces "+strings.Join(others, ", ")+"; pass --namespace to use one other than "+c.Namespace)
	}
	return whoLoggedIn(g, cmd, c)
}

func printLogin(g *cli.Globals, cmd *cobra.Command, who *apiv1.WhoAmIResponse, name, address string) error {
	if g.JSON() {
		report := map[string]any{
			"context": name, "address": address, "subject": who.Subject, "name": who.Name, "roles": append([]string{}, who.Roles...),
			"tokenId": who.TokenId, "expires": cli.TimeText(who.Expires),
		}
		if cli.IsOtherNamespace(who.Namespace) {
			report["namespace"] = who.Namespace
		}
		return cli.PrintJSON(cmd, report)
	}
	subject := who.Subject
	if who.Name != "" {
		subject += " (" + who.Name + ")"
	}
	fmt.Fprintln(cmd.OutOrStdout(), "logged in as "+cli.InLine(subject))
	cli.PrintFields(cmd.OutOrStdout(), [][2]string{
		namespaceField(who), {"roles", cmp.Or(strings.Join(who.Roles, ", "), "none")}, {"expires", cmp.Or(cli.TimeText(who.Expires), "never")}, {"context", name + " (" + address + ")"},
	})
	return nil
}
