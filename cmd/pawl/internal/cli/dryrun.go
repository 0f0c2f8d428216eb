package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/sdk"
)

// WithDryRun adds --dry-run to a command. The command must call IsDryRun, or make its change through Change.
func WithDryRun(c *cobra.Command) *cobra.Command {
	c.Flags().Bool("dry-run", false, "show the effect without making the change")
	return c
}

// IsDryRun reports whether the user passed --dry-run.
func IsDryRun(cmd *cobra.Command) bool { return FlagText(cmd, "dry-run") == "true" }

// PrintDryRun prints effects. Each effect completes a sentence that starts with "would".
func PrintDryRun(g *Globals, cmd *cobra.Command, effects ...string) error {
	if len(effects) == 0 {
		effects = []string{"change nothing"}
	}
	return PrintResult(g, cmd, map[string]any{"dryRun": true, "would": effects}, "would "+strings.Join(effects, "\nwould "))
}

// EffectFunc describes the effect of a request, or returns the reason for its rejection. It only reads from the cluster.
// The text is meaningless if the error is not nil.
type EffectFunc func(ctx context.Context, c *pawl.Client, req proto.Message) (string, error)

// NoDryRun returns the error of an EffectFunc for a request that it does not support.
func NoDryRun(req proto.Message) error {
	return fmt.Errorf("%s has no dry run", proto.MessageName(req))
}

// Change is like Call, for an f that sends req. A dry run does not call f, and prints the effect of req instead.
func (g *Globals) Change(cmd *cobra.Command, effect EffectFunc, req proto.Message, f func(ctx context.Context, c *pawl.Client) error) error {
	if IsDryRun(cmd) {
		return g.DryRun(cmd, effect, req)
	}
	return g.Call(cmd, f)
}

// DryRun prints the effect of each request without sending it.
func (g *Globals) DryRun(cmd *cobra.Command, effect EffectFunc, requests ...proto.Message) error {
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) (err error) {
		if g.Namespace() == "" { // An effect may need no call, but the suggested command must name the account's namespace.
			if _, err := HasFeature(ctx, c, "namespaces"); err != nil {
				return err
			}
		}
		effects := make([]string, len(requests))
		for i, req := range requests {
			if effects[i], err = effect(ctx, c, req); err != nil {
				return err
			}
		}
		return PrintDryRun(g, cmd, effects...)
	})
}

// Refusalf returns an error in the form that a cluster returns, with a code from docs/codes.md.
func Refusalf(code, format string, args ...any) *pawl.Error {
	return &pawl.Error{Code: code, Message: fmt.Sprintf(format, args...), Definite: true}
}

// WellFormed runs the format and size checks that a server runs first.
func WellFormed(body fsm.Body) error {
	err := fsm.Validate(&fsm.Command{Body: body})
	var r *fsm.Rejection
	if !errors.As(err, &r) {
		return err
	}
	refusal := Refusalf(string(r.Code), "%v", r)
	refusal.Field = r.Field
	return refusal
}

// inSentence converts a kind of RegisteredNames to the noun that messages use.
var inSentence = strings.NewReplacer("handler webhook", "webhook", "handler", "event handler", "env", "variable").Replace

// WouldTouch describes an operation on a registered resource. It returns the error not_found if the resource does not
// exist.
func WouldTouch(ctx context.Context, c *pawl.Client, verb, noun, name string) (string, error) {
	names, err := RegisteredNames(ctx, c, noun)
	if err == nil && !slices.Contains(names, name) {
		err = Refusalf("not_found", "there is no %s named %s", inSentence(noun), name)
	}
	return verb + " " + inSentence(noun) + " " + name, err
}

// WouldSet describes the registration of a resource, or its replacement if it exists.
func WouldSet(ctx context.Context, c *pawl.Client, noun, name string) (string, error) {
	effect, err := WouldTouch(ctx, c, "replace", noun, name)
	if errors.Is(err, pawl.ErrNotFound) {
		return "register " + inSentence(noun) + " " + name, nil
	}
	return effect, err
}
