package security

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// maxAuditLine is far above the size of any record.
	maxAuditLine = 1 << 20
	// chainAttempts limits how often a chain is read while the cluster deletes its oldest records.
	chainAttempts = 3
)

var errHiddenRecords = cli.Refusalf("permission_denied", "cannot verify the audit log, because its chains cover all namespaces and you cannot read every record; "+
	"use a token with the permission cluster.admin, or verify the sink's copy with --file")

func newAuditVerify(g *cli.Globals) *cobra.Command {
	var file string
	var kept []string
	c := &cobra.Command{
		Use: "verify", Short: "Recompute the hash chains of the audit log", Args: cli.NoArgs,
		Long: `Download all audit records, and recompute their hashes on this machine. With
--file, verify a copy from the sink instead, which has one JSON record per line.

The command prints the head of each chain as CHAIN:NUMBER:HASH. Store the heads
outside the cluster, and pass them to --head later. Only a stored head proves
that nobody has rewritten a whole chain.

The exit code is 1 if a record is changed or missing, or if a chain does not
contain a head.

The chains cover all namespaces, so the command ignores --namespace. If several
namespaces have records, it needs the permission cluster.admin.`,
		Example: "  pawl audit verify > heads.txt\n  pawl audit verify --head \"$(cat heads.txt)\"\n  pawl audit verify --file audit.jsonl",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var heads []AuditHead
			for _, text := range strings.Fields(strings.ReplaceAll(strings.Join(kept, " "), ",", " ")) {
				h, ok := ParseAuditHead(text)
				if !ok {
					return cli.Usagef("head: %q is not CHAIN:NUMBER:HASH, as this command prints it", text)
				}
				heads = append(heads, h)
			}
			read := func() ([]*ChainCheck, error) { return checkClusterAudit(cmd.Context(), g) }
			if cmd.Flags().Changed("file") {
				read = func() ([]*ChainCheck, error) { return checkAuditFile(cmd, file) }
			}
			chains, err := read()
			if err != nil {
				return err
			}
			for _, chain := range chains {
				chain.Compare(heads...)
			}
			return printChainChecks(g, cmd, chains)
		},
	}
	c.Flags().StringArrayVar(&kept, "head", nil, "heads from an earlier run that the chains must contain; repeatable")
	c.Flags().StringVar(&file, "file", "", "JSON Lines file to verify instead of the cluster, or - for standard input")
	return c
}

func printChainChecks(g *cli.Globals, cmd *cobra.Command, chains []*ChainCheck) error {
	var heads []string
	intact := true
	for _, c := range chains {
		for _, problem := range c.Problems {
			cli.PrintNote(g, cmd, c.Name+": "+problem)
		}
		switch {
		case len(c.Problems) > 0:
			intact = false
		case c.Last == 0:
			cli.PrintNote(g, cmd, c.Name+": no records")
		default:
			cli.PrintNote(g, cmd, fmt.Sprintf("%s: records %d to %d are intact", c.Name, c.First, c.Last))
			heads = append(heads, c.Head)
		}
	}
	var err error
	if g.JSON() || intact && len(heads) > 0 {
		err = cli.PrintResult(g, cmd, map[string]any{"intact": intact, "chains": chains}, strings.Join(heads, "\n"))
	}
	if !intact {
		return errors.New("the audit log failed verification")
	}
	return err
}

// checkClusterAudit verifies all chains of a cluster. The timeout applies to each request.
func checkClusterAudit(ctx context.Context, g *cli.Globals) (chains []*ChainCheck, err error) {
	if g.Namespace() != "" { // Only the default namespace lists whole chains.
		g.Credentials.Namespace = fsm.DefaultNamespaceName
	}
	c, err := g.Connect(ctx, cli.DiscardLog)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for _, chain := range access.Chains() {
		var check *ChainCheck
		for attempt, overtaken := 0, true; overtaken && attempt < chainAttempts; attempt++ {
			if check, overtaken, err = checkClusterChain(ctx, g, c, chain); err != nil {
				return nil, err
			}
		}
		chains = append(chains, check)
	}
	return chains, g.WithTimeout(ctx, func(ctx context.Context) error { return checkHiddenRecords(ctx, c, chains) })
}

// checkHiddenRecords returns an error if the only problems are gaps, and the caller cannot read the records of other
// namespaces. Such gaps are no evidence of tampering.
func checkHiddenRecords(ctx context.Context, c *pawl.Client, chains []*ChainCheck) error {
	if !slices.ContainsFunc(chains, func(c *ChainCheck) bool { return len(c.Problems) > 0 }) ||
		slices.ContainsFunc(chains, func(c *ChainCheck) bool { return c.altered }) {
		return nil
	}
	if has, err := cli.HasFeature(ctx, c, "namespaces"); !has {
		return err
	}
	res, err := c.Access().Can(ctx, &apiv1.CanRequest{Permission: string(access.ClusterAdmin)})
	if err != nil || res.Allowed {
		return err
	}
	return errHiddenRecords
}

// checkClusterChain verifies a chain up to at least its current head. overtaken reports that a problem may
// only be a gap that the cluster caused by deleting old records between two pages.
func checkClusterChain(ctx context.Context, g *cli.Globals, c *pawl.Client, chain access.Chain) (check *ChainCheck, overtaken bool, err error) {
	before, err := chainStatus(ctx, g, c, chain)
	check = newChainCheck(chain)
	req := &apiv1.ListAuditRecordsRequest{Chain: chain.String(), Ascending: true, Limit: auditPageSize}
	for more := true; err == nil && more; more = req.Cursor != "" && check.Last < before.Last {
		err = g.WithTimeout(ctx, func(ctx context.Context) error {
			res, err := c.Audit().List(ctx, req)
			for _, r := range res.GetRecords() {
				check.add(r)
			}
			req.Cursor = res.GetCursor()
			return err
		})
	}
	if err != nil {
		return nil, false, err
	}
	if before.Last > 0 {
		check.Compare(AuditHead{chain, before.Last, parseAuditHash(before.Head)})
	}
	after, err := chainStatus(ctx, g, c, chain)
	if err == nil && check.First > after.First {
		check.gapf("records %d to %d are missing", after.First, check.First-1)
	}
	return check, len(check.Problems) > 0 && after.GetFirst() > before.First, err
}

func chainStatus(ctx context.Context, g *cli.Globals, c *pawl.Client, chain access.Chain) (status *apiv1.AuditChain, err error) {
	err = g.WithTimeout(ctx, func(ctx context.Context) error {
		res, err := c.Audit().Status(ctx, &apiv1.AuditStatusRequest{})
		if errors.Is(err, pawl.ErrPermissionDenied) && usesOtherNamespace(ctx, c) {
			return errHiddenRecords
		}
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(res.Chains, func(m *apiv1.AuditChain) bool { return m.Name == chain.String() }); i >= 0 {
			status = res.Chains[i]
			return nil
		}
		return fmt.Errorf("the cluster does not report the chain %s", chain)
	})
	return status, err
}

// usesOtherNamespace reports whether the caller has permissions only outside the default namespace.
func usesOtherNamespace(ctx context.Context, c *pawl.Client) bool {
	names, _ := cli.RegisteredNames(ctx, c, "namespace") // After an error, the caller reports the original refusal.
	return len(names) > 0 && !slices.Contains(names, fsm.DefaultNamespaceName)
}

func checkAuditFile(cmd *cobra.Command, path string) ([]*ChainCheck, error) {
	in := cmd.InOrStdin()
	if path != cli.StandardInput {
		f, err := os.Open(path)
		if err != nil {
			return nil, cli.Usagef("file: %w", err)
		}
		defer f.Close()
		in = f
	}
	chains, err := CheckAuditLines(in)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return chains, nil
}

// CheckAuditLines verifies JSON Lines in which the chains may be interleaved. It ignores fields that a log
// collector has added.
func CheckAuditLines(in io.Reader) (chains []*ChainCheck, err error) {
	for _, chain := range access.Chains() {
		chains = append(chains, newChainCheck(chain))
	}
	lines, number, records := bufio.NewScanner(in), 1, 0
	lines.Buffer(nil, maxAuditLine)
	for ; lines.Scan(); number++ {
		if len(bytes.TrimSpace(lines.Bytes())) == 0 {
			continue
		}
		r := &apiv1.AuditRecord{}
		err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(lines.Bytes(), r)
		i := slices.IndexFunc(chains, func(c *ChainCheck) bool { return c.Name == r.Chain })
		if err != nil || i < 0 || r.Number == 0 {
			return nil, fmt.Errorf("line %d is not an audit record in JSON with a chain and a number", number)
		}
		chains[i].add(r)
		records++
	}
	switch {
	case lines.Err() != nil:
		return nil, fmt.Errorf("line %d: %w", number, lines.Err())
	case records == 0:
		return nil, errors.New("the input has no audit records")
	}
	return chains, nil
}
