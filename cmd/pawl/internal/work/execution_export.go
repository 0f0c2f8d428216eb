package work

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// exportPeriod is the time span that one file covers.
	exportPeriod = time.Hour
	// exportPoll is the delay before the next poll or retry. exportTries limits consecutive failed
	// attempts, unless the export follows new executions indefinitely.
	exportPoll  = 2 * time.Second
	exportTries = 15
	// ExportMark is the checkpoint file of an export directory.
	ExportMark = "export.json"
	// ExportPart is the name suffix of an unfinished file.
	ExportPart = ".part"
)

func newExecutionExport(g *cli.Globals) *cobra.Command {
	var follow bool
	c := &cobra.Command{
		Use: "export DIR", Short: "Export archived executions to JSON Lines files",
		Long: `Write archived executions to files in DIR, one per line. Each line is the
document that GET /api/workflow/{id} returns, including the tasks. A file
contains the executions that were archived within one hour. It gets its .jsonl
name once it is complete, and never changes afterwards.

The directory records the export's progress. Run the command again, from any
machine, to continue after an interruption or to export newer executions. You
may move finished files away. An execution that is retried or rerun gets another
line after it finishes again. Each namespace needs its own directory.`,
		Example: "  pawl execution export /archive/pawl\n  pawl execution export /archive/pawl --follow", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := g.Connect(cmd.Context(), cli.DiscardLog)
			if err != nil {
				return err
			}
			defer c.Close()
			x, err := openExport(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			defer x.lock.Close()
			files, whole := []any{}, g.JSON() && !follow
			x.wrote = func(file string, lines int) error {
				one := map[string]any{"file": file, "executions": lines}
				if whole {
					files = append(files, one)
					return nil
				}
				return cli.PrintResult(g, cmd, one, file+": "+cli.Count(lines, "execution"))
			}
			err = x.run(cmd.Context(), c, follow)
			return errors.Join(err, cli.PrintJSONIf(whole, cmd, map[string]any{"files": files}))
		},
	}
	c.Flags().BoolVar(&follow, "follow", false, "keep exporting newly archived executions until interrupted")
	return c
}

// export is a directory that executions are written to.
type export struct {
	dir    string
	handle *os.File  // the open directory
	lock   io.Closer // unlocks and closes handle
	mark   mark
	wrote  func(file string, lines int) error

	next  string // the position that the export has reached
	file  *os.File
	name  string
	began time.Time // start of the file's period
	size  int64     // bytes in the file up to next
	tail  int64     // bytes after next
	lines int       // lines up to next
	more  int       // lines after next
}

// mark is the checkpoint of an export directory. If it names a file, that file is complete and holds
// everything up to Next, even if it has not been renamed yet.
type mark struct {
	Cluster   string `json:"cluster"`
	Namespace string `json:"namespace,omitempty"` // empty for the default namespace
	Next      string `json:"next"`
	File      string `json:"file,omitempty"`
}

// openExport locks a directory, and completes any work that was interrupted.
func openExport(ctx context.Context, c *pawl.Client, dir string) (*export, error) {
	if err := platform.NeedUnix("an export"); err != nil {
		return nil, err
	}
	st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil {
		return nil, err
	}
	namespace := c.Namespace()
	if namespace == "" && (st.KeyRequired || st.Restricted) { // The caller's account may select one.
		who, err := c.Access().WhoAmI(ctx, &apiv1.WhoAmIRequest{})
		if err != nil {
			return nil, err
		}
		namespace = who.Namespace
	}
	if !cli.IsOtherNamespace(namespace) {
		namespace = ""
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	x := &export{dir: dir}
	if x.handle, err = os.Open(dir); err != nil {
		return nil, err
	}
	if x.lock, err = platform.Lock(x.handle); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: another export is writing to this directory", dir), x.handle.Close())
	}
	if err := x.resume(st.ClusterId, namespace); err != nil {
		return nil, errors.Join(err, x.lock.Close())
	}
	return x, nil
}

func (x *export) resume(cluster, namespace string) error {
	b, err := os.ReadFile(x.path(ExportMark))
	if err == nil {
		err = json.Unmarshal(b, &x.mark)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		x.mark.Cluster, x.mark.Namespace = cluster, namespace
	case err != nil:
		return fmt.Errorf("%s: %w", x.path(ExportMark), err)
	case x.mark.Cluster != cluster:
		return cli.Usagef("%s contains executions of cluster %s, but this is cluster %s; choose another directory", x.dir, x.mark.Cluster, cluster)
	case x.mark.Namespace != namespace:
		return cli.Usagef("%s contains executions of namespace %s, but this is namespace %s; choose another directory",
			x.dir, cmp.Or(x.mark.Namespace, fsm.DefaultNamespaceName), cmp.Or(namespace, fsm.DefaultNamespaceName))
	}
	x.next = x.mark.Next
	parts, err := filepath.Glob(x.path("*.jsonl" + ExportPart))
	if err != nil {
		return err
	}
	for _, part := range parts {
		if whole := strings.TrimSuffix(part, ExportPart); filepath.Base(whole) == x.mark.File {
			err = errors.Join(err, os.Rename(part, whole))
		} else {
			err = errors.Join(err, os.Remove(part))
		}
	}
	return errors.Join(err, x.handle.Sync())
}

func (x *export) path(name string) string { return filepath.Join(x.dir, name) }

// run exports the archived executions. With follow, it also exports new ones until ctx ends.
func (x *export) run(ctx context.Context, c *pawl.Client, follow bool) error {
	for tries := 0; ; {
		before := x.next
		err := x.pull(ctx, c)
		if x.next != before {
			tries = 0
		}
		if err != nil {
			tries++
		}
		code := cli.ExitCode(err)
		switch {
		case ctx.Err() != nil:
			return x.finish()
		case err == nil && !follow:
			return x.finish()
		case err != nil && (code == cli.ExitRefused && !errors.Is(err, pawl.ErrOverloaded) || code == cli.ExitFailed || !follow && tries == exportTries):
			return errors.Join(err, x.finish())
		case x.file != nil && !time.Now().Before(x.began.Add(exportPeriod+exportPoll)):
			if err := x.finish(); err != nil {
				return err
			}
		}
		syncx.Sleep(ctx, exportPoll)
	}
}

// pull exports the executions that are available now. It discards partially received data.
func (x *export) pull(ctx context.Context, c *pawl.Client) error {
	stream, err := c.Executions().Export(ctx, &apiv1.ExportExecutionsRequest{Behind: x.next})
	if err != nil {
		return err
	}
	defer stream.Close()
	for stream.Receive() {
		if err := x.take(stream.Msg()); err != nil {
			return &cli.CodedError{Code: cli.ExitFailed, Err: err} // a disk error: a retry does not help
		}
	}
	return errors.Join(stream.Err(), x.rewind())
}

func (x *export) take(m *apiv1.ExportExecutionsResponse) error {
	if len(m.Data) > 0 {
		if began := m.Left.AsTime().Truncate(exportPeriod); x.file == nil || x.tail == 0 && !began.Equal(x.began) {
			if err := x.begin(began); err != nil {
				return err
			}
		}
		if _, err := x.file.Write(m.Data); err != nil {
			return err
		}
		x.tail += int64(len(m.Data))
		x.more += bytes.Count(m.Data, []byte{'\n'})
	}
	if m.Next != "" {
		x.next, x.size, x.lines, x.tail, x.more = m.Next, x.size+x.tail, x.lines+x.more, 0, 0
	}
	return nil
}

// rewind discards the data after the last position.
func (x *export) rewind() error {
	if x.tail == 0 {
		return nil
	}
	x.tail, x.more = 0, 0
	_, err := x.file.Seek(x.size, 0)
	return errors.Join(err, x.file.Truncate(x.size))
}

// begin starts the file of a new period.
func (x *export) begin(began time.Time) (err error) {
	if err := x.finish(); err != nil {
		return err
	}
	x.began = began
	x.name = began.UTC().Format("2006-01-02T15") + "-" + cmp.Or(strings.TrimLeft(x.next, "0"), "0") + ".jsonl"
	x.file, err = os.Create(x.path(x.name + ExportPart))
	return err
}

// finish renames the file to its final name, and saves the checkpoint.
func (x *export) finish() error {
	file, lines := x.file, x.lines
	x.file, x.lines = nil, 0
	next := mark{Cluster: x.mark.Cluster, Namespace: x.mark.Namespace, Next: x.next}
	if file != nil {
		x.file = file
		err := errors.Join(x.rewind(), file.Sync(), file.Close())
		x.file, x.size = nil, 0
		if err != nil {
			return err
		}
		if lines > 0 {
			next.File = x.name
		}
	}
	if next.File == "" && next.Next == x.mark.Next {
		return nil
	}
	if err := x.remember(next); err != nil || next.File == "" {
		return err
	}
	if err := errors.Join(os.Rename(x.path(x.name+ExportPart), x.path(x.name)), x.handle.Sync()); err != nil {
		return err
	}
	return x.wrote(x.path(x.name), lines)
}

func (x *export) remember(m mark) error {
	b, err := json.Marshal(m)
	if err != nil {
		return err
	}
	f, err := os.Create(x.path(ExportMark + ExportPart))
	if err != nil {
		return err
	}
	_, err = f.Write(append(b, '\n'))
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	x.mark = m
	return errors.Join(os.Rename(f.Name(), x.path(ExportMark)), x.handle.Sync())
}
