package sdktest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/internal/testcluster"
)

// Lost is how many answers were lost.
func (c *Cluster) Lost() int {
	c.losses.mu.Lock()
	defer c.losses.mu.Unlock()
	return c.losses.lost
}

// Holds says where a text lies in clear: in a file of a node, in a row of its snapshots, or
// in its log; nothing when it is nowhere.
func (c *Cluster) Holds(text string) (where string) {
	for i := range c.nodes {
		if name := c.search(i, ".", []byte(text)); name != "" {
			where = fmt.Sprintf("node %d, file %s", i, name)
		}
	}
	for i := range c.nodes {
		for t := range c.server(i).View().Tables() {
			for row := range t.Rows {
				if bytes.Contains(row, []byte(text)) {
					where = fmt.Sprintf("node %d, table %d", i, t.ID)
				}
			}
		}
	}
	if strings.Contains(c.log.text(), text) {
		where = "log of a node"
	}
	return where
}

// InState is how many executions the newest node has in memory.
func (c *Cluster) InState() int { return c.server(c.Leader()).View().Count(0, "") }

// Untold lists the sinks that the newest node has notices for.
func (c *Cluster) Untold() (sinks []string) {
	if n := c.server(c.Leader()); n != nil {
		return slices.Collect(n.View().Sinks())
	}
	return []string{"unknown"}
}

// search gives the name of a file of a node, below a folder, that holds a text.
func (c *Cluster) search(node int, folder string, text []byte) string {
	data := c.nodes[node].Options.FS
	list, err := data.ReadDir(folder)
	if err != nil {
		return err.Error()
	}
	for _, d := range list {
		name := path.Join(folder, d.Name())
		if d.IsDir() {
			if found := c.search(node, name, text); found != "" {
				return found
			}
			continue
		}
		f, err := data.Open(name, os.O_RDONLY, 0)
		if err != nil {
			return err.Error()
		}
		size, err := f.Size()
		all := make([]byte, size)
		if err == nil && size > 0 {
			_, err = f.ReadAt(all, 0)
		}
		_ = f.Close() // it was only read
		if err != nil && !errors.Is(err, io.EOF) {
			return err.Error()
		}
		if bytes.Contains(all, text) {
			return name
		}
	}
	return ""
}

// Inner returns the nodes and their clock.
func (c *Cluster) Inner() *testcluster.Cluster { return c.inner }
