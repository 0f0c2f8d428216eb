package work

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// maxRefusalBytes limits the error text that is read from a node.
const maxRefusalBytes = 1 << 10

func newExecutionRecord(g *cli.Globals) *cobra.Command {
	var children bool
	cmd := &cobra.Command{
		Use: "record ID", Short: "Print an execution as a file that can be replayed",
		Long: `Print the definition, input, calls, attempts and outcome of an open or finished
execution as one JSON document. The SDKs replay the recording of a function
without a server. For a JSON workflow, use "pawl definition test --recording".

Masked fields and secrets stay masked, but the file contains all other payloads.
The download fails if the node sends nothing for the duration of --timeout.`,
		Example: "  pawl execution record 3f-05c2-a71 > run.json\n  pawl execution record 3f-05c2-a71 --children > run.json",
		Args:    cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			// This call waits for a leader, and reports a wrong id or credential like any other command.
			if err := g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				_, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: args[0]})
				return err
			}); err != nil {
				return err
			}
			return printRecording(g, cmd, fmt.Sprintf("/recordings/%s?children=%t", args[0], children))
		},
	}
	cmd.Flags().BoolVar(&children, "children", false, "include the child executions of all levels")
	return cmd
}

// printRecording prints the response of the first node that serves the path.
func printRecording(g *cli.Globals, cmd *cobra.Command, path string) error {
	client, err := g.NodeClient()
	if err != nil {
		return err
	}
	defer client.CloseIdleConnections()
	var failures []error
	for node := range strings.SplitSeq(g.Address, ",") {
		if node = strings.TrimRight(strings.TrimSpace(node), "/"); !strings.Contains(node, "://") {
			node = "http://" + node // the client upgrades the scheme if the address needs TLS
		}
		var end recordingEnd
		written, err := downloadRecording(cmd.Context(), client, node+path, g.Timeout, io.MultiWriter(cmd.OutOrStdout(), &end))
		switch {
		case err == nil:
			fmt.Fprint(cmd.ErrOrStderr(), end.warning())
			return nil
		case written > 0:
			return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("the recording is incomplete; run the command again: %w", err)}
		}
		failures = append(failures, fmt.Errorf("download the recording from %s: %w", node, err))
	}
	return &cli.CodedError{Code: cli.ExitFailed, Err: errors.Join(failures...)}
}

func downloadRecording(ctx context.Context, client *http.Client, url string, timeout time.Duration, to io.Writer) (written int64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("the node sent nothing for %s", timeout)) })
	defer idle.Stop()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	res, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	switch {
	case res.StatusCode == http.StatusOK && strings.HasPrefix(res.Header.Get("Content-Type"), "application/json"):
		return io.Copy(to, idleReader{res.Body, idle, timeout})
	case res.StatusCode == http.StatusOK, res.StatusCode == http.StatusNotFound:
		return 0, errors.New("the address serves no such recording; upgrade the node, and check that any proxy forwards /recordings/")
	}
	text, _ := io.ReadAll(io.LimitReader(res.Body, maxRefusalBytes)) // the status suffices if this fails
	return 0, fmt.Errorf("%s: %s", res.Status, strings.TrimSpace(string(text)))
}

// idleReader runs a timer only while it waits for data.
type idleReader struct {
	from    io.Reader
	timer   *time.Timer
	timeout time.Duration
}

// Read implements io.Reader.
func (r idleReader) Read(p []byte) (int, error) {
	r.timer.Reset(r.timeout)
	defer r.timer.Stop()
	return r.from.Read(p)
}

// recordingEnd keeps the last bytes of a recording, where the server counts the children that it has omitted.
type recordingEnd []byte

var omittedChildren = regexp.MustCompile(`"omittedChildren":(\d+)\s*}\s*$`)

// Write implements io.Writer.
func (e *recordingEnd) Write(p []byte) (int, error) {
	const kept = 64
	*e = append((*e)[max(0, len(*e)-kept):], p[max(0, len(p)-kept):]...)
	return len(p), nil
}

func (e recordingEnd) warning() string {
	m := omittedChildren.FindSubmatch(e)
	if m == nil {
		return ""
	}
	return fmt.Sprintf("warning: the recording omits %s of the children, because they were deleted or exceed the limit\n", m[1])
}
