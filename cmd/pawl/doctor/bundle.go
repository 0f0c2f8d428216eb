package doctor

import (
	"archive/zip"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/internal/server"
)

// BundleOptions selects the nodes and the contents of a support bundle.
type BundleOptions struct {
	Addresses []string
	Discovery bool // also collect from the members that these nodes report
	// CPUProfile is the duration of each node's CPU profile, in whole seconds. Zero omits the profile.
	CPUProfile time.Duration
	Version    string // the version of this program
	// Namespace is the namespace that the client selects, or "".
	Namespace string
}

// BundleSummary describes a support bundle.
type BundleSummary struct {
	Nodes int `json:"nodes"` // the nodes that contributed at least one file
	Files int `json:"files"`
	// Missing has one line for each node or file that could not be read, with the reason.
	Missing []string `json:"missing"`
}

// These errors are the reasons why a bundle would be empty.
var (
	ErrNoNode           = errors.New("no node responded")
	ErrUnauthenticated  = errors.New("authentication failed")
	ErrPermissionDenied = errors.New("permission denied")
)

const bundleReadme = `Pawl support bundle, written by pawl %s at %s

doctor.json             the findings of "pawl doctor"
nodes/*/readyz.txt      the health checks of one node
nodes/*/status.json     the members, their versions and their log positions, as this node sees them
nodes/*/settings.json   the version and the settings, with secrets hidden
nodes/*/metrics.txt     the Prometheus metrics
nodes/*/*.pprof         profiles for "go tool pprof"

The bundle contains addresses, file paths, and the names of definitions, queues, policies and accounts.
It contains no payloads, secrets, keys, tokens or logs.
`

// bundle is a ZIP archive to which several goroutines add files.
type bundle struct {
	mu      sync.Mutex
	archive *zip.Writer
	summary BundleSummary
	err     error // the first write error
}

// Bundle writes a support bundle to w as a ZIP archive. A node or a file that cannot be read is listed in the
// summary and in the archive, because a bundle is needed most when a part of the cluster does not work.
func Bundle(ctx context.Context, client *http.Client, w io.Writer, o BundleOptions) (BundleSummary, error) {
	nodes := discover(ctx, client, o.Addresses, o.Discovery)
	if !slices.ContainsFunc(nodes, (*node).responds) {
		return BundleSummary{}, emptyBundleError(nodes)
	}
	b := &bundle{archive: zip.NewWriter(w), summary: BundleSummary{Missing: []string{}}}
	report, err := json.MarshalIndent(check(ctx, nodes, o.Discovery, o.Namespace), "", "  ")
	if err != nil {
		return BundleSummary{}, err
	}
	b.add("doctor.json", report)
	var collecting sync.WaitGroup
	for _, n := range nodes {
		if !n.responds() {
			b.miss(n.addr, n.failure())
			continue
		}
		b.summary.Nodes++
		collecting.Go(func() { b.collect(ctx, n, o.CPUProfile) })
	}
	collecting.Wait()
	slices.Sort(b.summary.Missing)
	readme := fmt.Sprintf(bundleReadme, o.Version, time.Now().UTC().Format(time.RFC3339))
	if len(b.summary.Missing) > 0 {
		readme += "\nNot collected:\n" + strings.Join(b.summary.Missing, "\n") + "\n"
	}
	b.add("README.txt", []byte(readme))
	return b.summary, cmp.Or(ctx.Err(), b.err, b.archive.Close())
}

// emptyBundleError explains why no node contributed. A rejected credential takes precedence over a node that is down.
func emptyBundleError(nodes []*node) error {
	for _, n := range nodes {
		switch {
		case n.refused == nil:
		case n.refused.status == http.StatusUnauthorized:
			return fmt.Errorf("%w: %s: %w", ErrUnauthenticated, n.addr, n.refused)
		case n.refused.status == http.StatusForbidden:
			return fmt.Errorf("%w: %s: %w", ErrPermissionDenied, n.addr, n.refused)
		}
	}
	return fmt.Errorf("%w: %s: %w", ErrNoNode, nodes[0].addr, nodes[0].failure())
}

// responds reports whether the node returned at least its health checks.
func (n *node) responds() bool { return n.failure() == nil }

func (n *node) failure() error {
	if n.refused != nil {
		return n.refused
	}
	return n.silent
}

// unsafeInPath matches the characters of an address that some file systems refuse.
var unsafeInPath = regexp.MustCompile(`[^A-Za-z0-9.-]+`)

// collect adds the files of one node. It holds one file in memory at a time.
func (b *bundle) collect(ctx context.Context, n *node, cpuProfile time.Duration) {
	_, host, _ := strings.Cut(url(n.addr), "://")
	dir := "nodes/" + unsafeInPath.ReplaceAllString(host, "_") + "/"
	download := func(name, path string, extra time.Duration) {
		if content, err := n.download(ctx, path, requestTimeout+extra); err != nil {
			b.miss(n.addr+": "+name, err)
		} else {
			b.add(dir+name, content)
		}
	}
	download("readyz.txt", readyPath, 0)
	download("metrics.txt", "/metrics", 0)
	download("settings.json", "/debug/settings", 0)
	if n.status != nil {
		b.add(dir+"status.json", []byte(protojson.Format(n.status)))
	}
	for _, name := range server.Profiles {
		switch path := "/debug/profiles/" + name; {
		case name != "cpu":
			download(name+".pprof", path, 0)
		case cpuProfile > 0:
			download(name+".pprof", fmt.Sprintf("%s?seconds=%.0f", path, cpuProfile.Seconds()), cpuProfile)
		}
	}
}

// download returns the body of a successful response. The health checks are also returned while they fail.
func (n *node) download(ctx context.Context, path string, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body, err := n.get(ctx, path)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	switch {
	case body.status == http.StatusOK, path == readyPath:
		return io.ReadAll(body)
	case body.status == http.StatusNotFound:
		return nil, errors.New("the node's version does not serve it")
	}
	reason, _ := io.ReadAll(io.LimitReader(body, maxReason)) // The status alone is also useful.
	return nil, &refusal{body.status, strings.TrimSpace(string(reason))}
}

func (b *bundle) add(name string, content []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	w, err := b.archive.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
	if err == nil {
		_, err = w.Write(content)
	}
	b.err = cmp.Or(b.err, err)
	b.summary.Files++
}

func (b *bundle) miss(subject string, reason error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.summary.Missing = append(b.summary.Missing, subject+": "+reason.Error())
}
