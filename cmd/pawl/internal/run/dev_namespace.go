package run

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// createDevNamespace creates the selected namespace unless it exists. Its tasks may call the same addresses as those
// of the default namespace, so that a workflow behaves the same in both.
func createDevNamespace(ctx context.Context, f devFlags, admin cli.Credentials, addresses string) error {
	if !cli.IsOtherNamespace(f.namespace) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, devSecureTimeout)
	defer cancel()
	c, err := admin.Dial(ctx, addresses)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := awaitNamespaces(ctx, c); err != nil {
		return fmt.Errorf("wait for the cluster to support namespaces: %w", err)
	}
	ranges := strings.Fields(strings.ReplaceAll(f.allow, ",", " "))
	_, err = c.Namespaces().Create(ctx, &apiv1.CreateNamespaceRequest{Name: f.namespace, AllowAddresses: ranges})
	if err != nil && !errors.Is(err, pawl.ErrAlreadyExists) {
		return fmt.Errorf("create namespace %s: %w", f.namespace, err)
	}
	return nil
}

// awaitNamespaces waits until the leader has raised the state version, which it does shortly after its election.
func awaitNamespaces(ctx context.Context, c *pawl.Client) error {
	for {
		if has, err := cli.HasFeature(ctx, c, "namespaces"); has || err != nil {
			return err
		}
		syncx.Sleep(ctx, featurePollInterval)
	}
}

// featurePollInterval is short, because a developer is waiting for the cluster.
const featurePollInterval = 20 * time.Millisecond
