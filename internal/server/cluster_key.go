package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/platform"
)

const (
	// keyCommandTimeout limits one run of cluster_key_command.
	keyCommandTimeout = 10 * time.Second
	// maxKeyCommandOutput is far above the size of a full ring with comments.
	maxKeyCommandOutput = 64 << 10
)

// ClusterKeys reads the cluster key. It returns nil if the configuration has none.
func (c *Config) ClusterKeys() (*keyring.Source, error) {
	ring, setting, err := c.readClusterKeys(context.Background())
	switch {
	case err != nil:
		return nil, c.bad(setting, err.Error())
	case ring == nil:
		return nil, nil
	}
	return keyring.NewSource(ring), nil
}

// readClusterKeys returns the ring, or nil if none is configured, and the name of the setting that supplies it.
func (c *Config) readClusterKeys(ctx context.Context) (ring *keyring.Ring, setting string, err error) {
	switch {
	case c.ClusterKey != "":
		ring, err = keyring.Parse(c.ClusterKey)
		return ring, "cluster_key", err
	case c.ClusterKeyCommand != "":
		ring, err = runKeyCommand(ctx, c.ClusterKeyCommand)
		return ring, "cluster_key_command", err
	case c.KeyDirectory != "":
		ring, err = keyring.ReadDirectory(c.KeyDirectory)
		return ring, "keys", err
	}
	return nil, "", nil
}

// SecretKeys reads the keys of secret_key_file or secret_key. It returns nil if the configuration has none.
func (c *Config) SecretKeys() (*keyring.Ring, error) {
	if c.SecretKeyFile != "" {
		ring, err := keyring.ReadFile(c.SecretKeyFile)
		if err != nil {
			return nil, c.bad("secret_key_file", err.Error())
		}
		return ring, nil
	}
	ring, err := keyring.Parse(c.SecretKey)
	if err != nil && !errors.Is(err, keyring.ErrEmpty) {
		return nil, c.bad("secret_key", err.Error())
	}
	return ring, nil
}

// runKeyCommand parses the standard output of a shell command. It discards the standard error, and its errors
// quote neither the command nor its output, because any of these may contain a key.
func runKeyCommand(ctx context.Context, line string) (*keyring.Ring, error) {
	ctx, cancel := context.WithTimeout(ctx, keyCommandTimeout)
	defer cancel()
	var output keyOutput
	cmd := platform.Shell(ctx, line)
	platform.OwnGroup(cmd)
	cmd.Cancel = func() error { // the shell's children must end too
		if platform.SignalGroup(cmd.Process.Pid, syscall.SIGKILL) != nil {
			return cmd.Process.Kill()
		}
		return nil
	}
	cmd.Stdout, cmd.WaitDelay = &output, time.Second
	err := cmd.Run()
	switch {
	case output.tooLong:
		return nil, fmt.Errorf("the command printed more than %d bytes", maxKeyCommandOutput)
	case err != nil && ctx.Err() != nil:
		return nil, fmt.Errorf("the command did not finish within %s", keyCommandTimeout)
	case err != nil:
		return nil, fmt.Errorf("the command failed (%w); run it in a shell to see its error output", err)
	}
	ring, err := keyring.Parse(output.text.String())
	if err != nil {
		return nil, fmt.Errorf("the output of the command: %w", err)
	}
	return ring, nil
}

// keyOutput is a buffer of at most maxKeyCommandOutput bytes.
type keyOutput struct {
	text    bytes.Buffer
	tooLong bool
}

// Write appends b, or fails at the limit.
func (o *keyOutput) Write(b []byte) (int, error) {
	if o.text.Len()+len(b) > maxKeyCommandOutput {
		o.tooLong = true
		return 0, bytes.ErrTooLarge
	}
	return o.text.Write(b)
}
