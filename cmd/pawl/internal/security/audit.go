package security

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// auditPageSize is the largest page that a server returns.
const auditPageSize = 1_000

// NewAudit returns the command "pawl audit".
func NewAudit(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("audit", "Read, verify and export the audit log", "  pawl audit list --since 10m\n  pawl audit verify", nil,
		newAuditList(g), newAuditVerify(g), newAuditStatus(g), newAuditSink(g))
}

func newAuditList(g *cli.Globals) *cobra.Command {
	req := &apiv1.ListAuditRecordsRequest{}
	var since, until string
	var limit int
	c := &cobra.Command{
		Use: "list", Short: "List audit records, newest first", Aliases: []string{"ls"}, Args: cli.NoArgs,
		Long: `List audit records, newest first. The filters --subject, --action and --target
match any part of their field. The JSON output also has each record's token id,
source address, operation and hashes.

The list has the records of the selected namespace. In the namespace default,
holders of cluster.admin get the records of all namespaces.`,
		Example: "  pawl audit list --since 10m\n  pawl audit list --chain access --action token. -o json",
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if req.Since, err = parsePastTime("since", since); err != nil {
				return err
			}
			if req.Until, err = parsePastTime("until", until); err != nil {
				return err
			}
			if limit < 1 {
				return cli.Usagef("limit: must be at least 1")
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				all := &apiv1.ListAuditRecordsResponse{}
				for more := true; more; more = req.Cursor != "" && len(all.Records) < limit {
					req.Limit = int32(min(limit-len(all.Records), auditPageSize))
					res, err := c.Audit().List(ctx, req)
					if err != nil {
						return err
					}
					all.Records, all.Cursor, req.Cursor = append(all.Records, res.Records...), res.Cursor, res.Cursor
				}
				return printAuditRecords(g, cmd, all)
			})
		},
	}
	f := c.Flags()
	f.StringVar(&since, "since", "", "oldest time to list: an age such as 10m or 7d, a date, or an RFC 3339 time")
	f.StringVar(&until, "until", "", "time at which the list ends, in the same forms as --since")
	f.StringVar(&req.Chain, "chain", "", "list only this chain: access, work or denied")
	f.StringVar(&req.Subject, "subject", "", "text that the caller's subject contains")
	f.StringVar(&req.Action, "action", "", "text that the action contains, such as token. or execution.terminate")
	f.StringVar(&req.Target, "target", "", "text that the target contains, such as an execution id")
	f.BoolVar(&req.Ascending, "ascending", false, "list the oldest records first")
	f.IntVar(&limit, "limit", 50, "maximum number of records")
	f.StringVar(&req.Cursor, "cursor", "", "continue an earlier list")
	return c
}

// parsePastTime reads an age, a date in UTC or an RFC 3339 time. An empty text yields nil.
func parsePastTime(flag, text string) (*timestamppb.Timestamp, error) {
	if text == "" {
		return nil, nil
	}
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if at, err := time.Parse(layout, text); err == nil {
			return timestamppb.New(at), nil
		}
	}
	seconds, err := cli.ParseAge(text)
	if err != nil || seconds == 0 {
		return nil, cli.Usagef("%s: %q is not a time; use an age such as 10m or 7d, a date such as 2026-03-01, or an RFC 3339 time", flag, text)
	}
	now := time.Now()
	return timestamppb.New(time.Unix(max(0, now.Unix()-seconds), int64(now.Nanosecond()))), nil
}

func printAuditRecords(g *cli.Globals, cmd *cobra.Command, res *apiv1.ListAuditRecordsResponse) error {
	if g.JSON() {
		return cli.PrintJSON(cmd, res)
	}
	rows := [][]string{{"TIME", "RECORD", "SUBJECT", "ACTION", "TARGET"}}
	for _, r := range res.Records {
		target := r.Target
		if r.Count > 0 {
			target = fmt.Sprintf("%s from %s to %s: %s", cli.Count(int(r.Count), "call"), r.Source, r.Operation, r.Outcome)
		}
		rows = append(rows, []string{cli.TimeText(r.Time), r.Chain + ":" + strconv.FormatUint(r.Number, 10), r.Subject, r.Action, target})
	}
	if slices.ContainsFunc(res.Records, func(r *apiv1.AuditRecord) bool { return cli.IsOtherNamespace(r.Namespace) }) {
		rows[0] = slices.Insert(rows[0], 2, "NAMESPACE")
		for i, r := range res.Records {
			rows[i+1] = slices.Insert(rows[i+1], 2, r.Namespace)
		}
	}
	err := cli.PrintFitted(cmd.OutOrStdout(), rows, "RECORD")
	if res.Cursor != "" {
		cli.PrintNote(g, cmd, "to continue the list, add --cursor "+res.Cursor)
	}
	return err
}

func newAuditStatus(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the stored records of each chain, and the backlog of the sink", Example: "  pawl audit status", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Audit().Status(ctx, &apiv1.AuditStatusRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "sink: %s\n\n", cmp.Or(cli.InLine(res.Sink), "none"))
				t := cli.NewTable(cmd.OutOrStdout(), "CHAIN", "FIRST", "LAST", "BACKLOG")
				for _, chain := range res.Chains {
					t.Row(chain.Name, fmt.Sprint(chain.First), fmt.Sprint(chain.Last), cli.TextOrDash(res.Sink != "", fmt.Sprint(chain.Last-chain.Delivered)))
				}
				return t.Flush()
			})
		},
	}
}

func newAuditSink(g *cli.Globals) *cobra.Command {
	var remove bool
	c := &cobra.Command{
		Use: "sink [SINK]", Short: "Set or remove the sink that receives all audit records", Args: cli.WantArgs(0, 1),
		Long: `Set the sink that receives all audit records as JSON, starting with the oldest
stored record. The sink is kafka:INTEGRATION:TOPIC, nats:INTEGRATION:SUBJECT or
webhook:INTEGRATION, and the integration must exist. "pawl audit status" shows
the current sink.`,
		Example: "  pawl audit sink kafka:security:pawl-audit\n  pawl audit sink --remove",
		RunE: func(cmd *cobra.Command, args []string) error {
			if remove == (len(args) == 1) {
				return cli.Usagef(`give either a sink or --remove; "pawl audit status" shows the current sink`)
			}
			req := &apiv1.SetAuditSinkRequest{Sink: cmd.Flags().Arg(0), DryRun: cli.IsDryRun(cmd)}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Audit().SetSink(ctx, req)
				if err != nil {
					return err
				}
				sink := cmp.Or(cli.InLine(req.Sink), "none")
				if req.DryRun {
					return cli.PrintDryRun(g, cmd, "set the audit sink to "+sink)
				}
				return cli.PrintResult(g, cmd, res, "sink: "+sink)
			})
		},
	}
	c.Flags().BoolVar(&remove, "remove", false, "stop publishing audit records")
	return cli.WithDryRun(c)
}
