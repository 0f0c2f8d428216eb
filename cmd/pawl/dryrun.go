package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	pawl "github.com/pawlhq/pawl/sdk"
)

// withDryRun adds --dry-run to a command. The command must call isDryRun, or make its change through change.
func withDryRun(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("dry-run", false, "show the effect without making the change")
	return c
}

func isDryRun(cmd *cobra.Command) bool { return flagText(cmd, "dry-run") == "true" }

// printDryRun prints effects. Each effect completes a sentence that starts with "would".
func printDryRun(g *globals, cmd *cobra.Command, effects ...string) error {
	if len(effects) == 0 {
		effects = []string{"change nothing"}
	}
	return done(g, cmd, map[string]any{"dryRun": true, "would": effects}, "would "+strings.Join(effects, "\nwould "))
}

// effectFunc describes the effect of a request, or returns the reason for its rejection. It only reads from the cluster.
// The text is meaningless if the error is not nil.
type effectFunc func(ctx context.Context, c *pawl.Client, req proto.Message) (string, error)

// noDryRun returns the error of an effectFunc for a request that it does not support.
func noDryRun(req proto.Message) error {
	return fmt.Errorf("%s has no dry run", proto.MessageName(req))
}

// change is like call, for an f that sends req. A dry run does not call f, and prints the effect of req instead.
func (g *globals) change(cmd *cobra.Command, effect effectFunc, req proto.Message, f func(ctx context.Context, c *pawl.Client) error) error {
	if isDryRun(cmd) {
		return g.rehearse(cmd, effect, req)
	}
	return g.call(cmd, f)
}

func (g *globals) rehearse(cmd *cobra.Command, effect effectFunc, requests ...proto.Message) error {
	return g.call(cmd, func(ctx context.Context, c *pawl.Client) (err error) {
		effects := make([]string, len(requests))
		for i, req := range requests {
			if effects[i], err = effect(ctx, c, req); err != nil {
				return err
			}
		}
		return printDryRun(g, cmd, effects...)
	})
}

// refusalf returns an error in the form that a cluster returns, with a code from docs/codes.md.
func refusalf(code, format string, args ...any) *pawl.Error {
	return &pawl.Error{Code: code, Message: fmt.Sprintf(format, args...), Definite: true}
}

// wellFormed runs the format and size checks that a server runs first.
func wellFormed(body fsm.Body) error {
	err := fsm.Validate(&fsm.Command{Body: body})
	var r *fsm.Rejection
	if !errors.As(err, &r) {
		return err
	}
	refusal := refusalf(string(r.Code), "%v", r)
	refusal.Field = r.Field
	return refusal
}
