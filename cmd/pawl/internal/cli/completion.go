package cli

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/sdk"
)

const (
	// completionLimit is how long tab completion waits for a cluster, unless --timeout is given.
	completionLimit = time.Second
	// MaxOffers limits the suggested executions and tasks to the newest ones.
	MaxOffers = 50
)

// Offers returns the completions for an argument or flag. Each may be followed by a tab and a description.
type Offers func(q *CompletionRequest) []string

// CompletionRequest is one tab completion request.
type CompletionRequest struct {
	Cmd    *cobra.Command
	Args   []string
	Prefix string
	limit  time.Duration
}

// Query returns a query for the ids that start with the typed prefix and to which the command applies.
func (q *CompletionRequest) Query(idField string, terms ...string) string {
	if q.Prefix != "" {
		terms = append(terms, idField+" STARTS_WITH "+QueryLiteral(q.Prefix))
	}
	return strings.Join(terms, " AND ")
}

// Completer adapts source to Cobra, and keeps the completions that match the typed prefix. If source is nil, the shell
// completes file names.
func (g *Globals) Completer(source Offers) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) (found []string, _ cobra.ShellCompDirective) {
		if source == nil {
			return nil, cobra.ShellCompDirectiveDefault
		}
		q := &CompletionRequest{Cmd: cmd, Args: args, Prefix: prefix, limit: completionLimit}
		if cmd.Flag("timeout").Changed {
			q.limit = g.Timeout
		}
		for _, offer := range source(q) {
			// Other users chose these names, and some shells expand the completions that they receive.
			if name, _, _ := strings.Cut(offer, "\t"); strings.HasPrefix(name, prefix) && plainWord.MatchString(strings.ReplaceAll(name, " ", "_")) {
				found = append(found, offer)
			}
		}
		return found, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveKeepOrder
	}
}

// FixedOffers returns completions that are always the same values.
func FixedOffers(values ...string) Offers { return func(*CompletionRequest) []string { return values } }

// ContextOffers returns the names of the saved contexts.
func ContextOffers(*CompletionRequest) []string {
	f, err := ReadContexts()
	if err != nil {
		return nil
	}
	return f.Names()
}

// FromCluster returns completions that come from a cluster. An error, here or in ask, yields no
// completions, because an error message would corrupt the line that is being typed.
func FromCluster(ask func(context.Context, *pawl.Client, *CompletionRequest) []string) Offers {
	return func(q *CompletionRequest) []string {
		d, err := DestinationOf(q.Cmd)
		if err != nil {
			return nil
		}
		credentials, err := credentialsOf(q.Cmd, d)
		if err != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(q.Cmd.Context(), q.limit)
		defer cancel()
		c, err := dialOnce(ctx, d.Address, credentials)
		if err != nil {
			return nil
		}
		defer c.Close()
		return ask(ctx, c, q)
	}
}

// dialOnce fails as soon as every address has refused the connection. A normal client would wait for a node.
func dialOnce(ctx context.Context, addresses string, c Credentials) (*pawl.Client, error) {
	opts, err := c.Options(addresses)
	if err != nil {
		return nil, err
	}
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var mu sync.Mutex
	refused := map[string]bool{}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			mu.Lock()
			defer mu.Unlock()
			if refused[address] = true; len(refused) > strings.Count(addresses, ",") {
				giveUp()
			}
		}
		return conn, err
	}
	return pawl.Dial(ctx, append(opts, pawl.WithDialer(dial), DiscardLog)...)
}

// RegistryOffers completes the names of a cluster's resources of one kind. See RegisteredNames for noun.
func RegistryOffers(noun string) Offers {
	return FromCluster(func(ctx context.Context, c *pawl.Client, _ *CompletionRequest) []string {
		names, _ := RegisteredNames(ctx, c, noun)
		return names
	})
}
