package server

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// unpack writes the folder of a node that testdata keeps.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	file, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	z, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(name, 0o700)
		} else {
			var b []byte
			if b, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(name, b, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// plain writes a JSON text in one form, so that spellings do not count.
func plain(t *testing.T, text string) string {
	t.Helper()
	if text == "" {
		return ""
	}
	var v any
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(b.String())
}

// told lists all executions of a node with their tasks, oldest first.
func told(ctx context.Context, t *testing.T, c *pawl.Client) (lines []string) {
	t.Helper()
	var ids []string
	for e, err := range c.Search(ctx, pawl.Search{}) {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, e.Id)
	}
	slices.Sort(ids)
	for _, id := range ids {
		r, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
		if err != nil {
			t.Fatal(err)
		}
		e := r.Execution
		if strings.Contains(e.Input, `"_startedByScheduler"`) {
			continue // just now, by the stored schedule, for a time that has come since
		}
		lines = append(lines, fmt.Sprintln(e.Id, e.Definition, e.Status, plain(t, e.Input), plain(t, e.Output)))
		for _, x := range r.Tasks {
			lines = append(lines, fmt.Sprintln(" ", x.Ref, x.Status, plain(t, x.Input), plain(t, x.Output)))
		}
	}
	return lines
}

// TestFolderOfTheFirstVersionOpensWhole starts a node on folders that a program of the
// first version has left, one stopped and one killed.
func TestFolderOfTheFirstVersionOpensWhole(t *testing.T) {
	seed.SkipIfShort(t)
	want, err := os.ReadFile("testdata/version1/executions.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, end := range []string{"clean", "killed"} {
		t.Run(end, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), testLimit)
			defer cancel()
			cfg := Defaults()
			cfg.Data, cfg.Listen, cfg.PeerListen, cfg.Gossip, cfg.Profile = unpack(t, "testdata/version1/"+end+".tar.gz"), "127.0.0.1:0", "127.0.0.1:0", false, "lan"
			cfg.SecretKey = strings.Repeat("A", 43) + "="
			running, stop := context.WithCancel(ctx)
			defer stop()
			node, err := Open(ctx, cfg, Options{Log: slog.New(slog.DiscardHandler), Exit: func(code int, why string) {
				t.Errorf("the node ended with %d: %s", code, why)
				select {}
			}})
			if err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 1)
			go func() { ended <- node.Run(running) }()
			c, err := pawl.Dial(ctx, pawl.WithAddresses(node.Addr()))
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if diff := cmp.Diff(string(want), strings.Join(told(ctx, t, c), "")); diff != "" {
				t.Errorf("-stored +read:\n%s", diff)
			}
			if err := define(ctx, c, 0); err != nil {
				t.Errorf("the node takes no writes: %v", err)
			}
			stop()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}
