package backup

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

const (
	testDay      = 2 * time.Minute
	testKeepDays = 3
)

// faultyStore is a directory store in memory, with a hook that can fail or delay each call.
type faultyStore struct {
	store.Store
	fs *disk.FaultFS

	mu   sync.Mutex
	hook func(ctx context.Context, op, name string) error
}

func (s *faultyStore) setHook(hook func(ctx context.Context, op, name string) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

func (s *faultyStore) before(ctx context.Context, op, name string) error {
	s.mu.Lock()
	hook := s.hook
	s.mu.Unlock()
	if hook == nil {
		return nil
	}
	return hook(ctx, op, name)
}

// fail makes the calls fail whose operation or object name contains pattern.
func (s *faultyStore) fail(pattern string) {
	s.setHook(func(_ context.Context, op, name string) error {
		if strings.Contains(op+" "+name, pattern) {
			return errors.New("injected failure")
		}
		return nil
	})
}

func (s *faultyStore) Put(ctx context.Context, name string, r io.Reader) error {
	if err := s.before(ctx, "put", name); err != nil {
		return err
	}
	return s.Store.Put(ctx, name, r)
}

func (s *faultyStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := s.before(ctx, "get", name); err != nil {
		return nil, err
	}
	return s.Store.Get(ctx, name)
}

func (s *faultyStore) List(ctx context.Context, prefix string) ([]store.Object, error) {
	if err := s.before(ctx, "list", prefix); err != nil {
		return nil, err
	}
	return s.Store.List(ctx, prefix)
}

// harness is a cluster with a backup store.
type harness struct {
	*testCluster
	store     *faultyStore
	uploaders map[*node]*Uploader
	stops     map[*node]func()

	keys       Keys // for load and verify
	recipients []string
}

// withHarness runs a test in virtual time. The uploaders are not running yet.
func withHarness(t *testing.T, nodes int, test func(*testing.T, *harness), options ...func(*cluster.Config)) {
	inBubble(t, func(t *testing.T) { runHarness(t, nodes, test, options...) })
}

// runHarness must be called in a synctest bubble.
func runHarness(t *testing.T, nodes int, test func(*testing.T, *harness), options ...func(*cluster.Config)) {
	fsys := disk.Faulty(disk.Mem(), disk.Plan{})
	dir, err := store.Open("backups", store.Options{FS: fsys})
	if err != nil {
		t.Fatal(err)
	}
	h := &harness{testCluster: newCluster(t, nodes, options...), store: &faultyStore{Store: dir, fs: fsys}, uploaders: map[*node]*Uploader{}, stops: map[*node]func(){}}
	h.keys.Cluster = h.nodes[0].cfg.Keys
	defer h.stopAll()
	defer h.stopUploaders()
	test(t, h)
}

func (h *harness) startUploaders() {
	for _, n := range h.nodes {
		if n.cfg.Backups && n.done != nil && h.stops[n] == nil {
			u := NewUploader(n.p, h.store, testKeepDays*testDay, "test", quiet)
			u.day = testDay
			u.SetEncryption(n.cfg.Keys, h.recipients)
			ctx, cancel := context.WithCancel(context.Background())
			done := make(chan struct{})
			go func() { u.Run(ctx); close(done) }()
			h.uploaders[n], h.stops[n] = u, func() { cancel(); <-done; delete(h.stops, n) }
		}
	}
}

func (h *harness) stopUploaders() {
	for _, stop := range h.stops {
		stop()
	}
}

func (h *harness) uploader() *Uploader { return h.uploaders[h.leader()] }

// saved starts the uploaders if necessary, and waits until the store has all acknowledged writes.
func (h *harness) saved() fsm.View {
	h.t.Helper()
	h.startUploaders()
	v := h.view()
	h.until(10*time.Minute, "up-to-date backup", func() bool { return h.uploader().Saved() >= v.Index() })
	return v
}

// nextFull waits for a full backup that includes all acknowledged writes.
func (h *harness) nextFull() {
	h.t.Helper()
	v := h.saved()
	h.until(3*testDay, "full backup", func() bool {
		timeline := h.timeline()
		full, _ := timeline.NewestFull()
		return full.To >= v.Index()
	})
}

// compactLog writes entries and compacts them. The cluster needs the option shortLog.
func (h *harness) compactLog() {
	h.t.Helper()
	for i := range 20 {
		h.write(fmt.Sprint("compacted-", i))
	}
	if err := h.leader().p.Snapshots.Take(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
}

func (h *harness) timeline() store.Timeline {
	h.t.Helper()
	l := store.Timeline{Cluster: h.nodes[0].p.Cluster}
	if err := l.Load(context.Background(), h.store.Store); err != nil {
		h.t.Fatal(err)
	}
	return l
}

// names lists the objects whose names contain a text.
func (h *harness) names(text string) []string {
	l := h.timeline()
	return slices.DeleteFunc(l.Names(), func(name string) bool { return !strings.Contains(name, text) })
}

func (h *harness) object(name string) []byte {
	h.t.Helper()
	data, err := disk.ReadFile(h.store.fs, name)
	if err != nil {
		h.t.Fatal(err)
	}
	return data
}

// replace overwrites an object, or deletes it if data is nil. It returns a function that undoes this.
func (h *harness) replace(name string, data []byte) (undo func()) {
	h.t.Helper()
	before, _ := disk.ReadFile(h.store.fs, name)
	err := h.store.Store.Delete(context.Background(), name)
	if data != nil {
		err = errors.Join(err, h.store.Store.Put(context.Background(), name, bytes.NewReader(data)))
	}
	if err != nil {
		h.t.Fatal(err)
	}
	return func() { h.replace(name, before) }
}

func (h *harness) corrupt(name string) (undo func()) {
	data := h.object(name)
	data[len(data)/2] ^= 8
	return h.replace(name, data)
}

// load returns the backup at a target, and the problems that were reported.
func (h *harness) load(t store.Target) (b *Backup, problems []string, err error) {
	b, err = Load(context.Background(), h.store, h.keys, t, func(p error) { problems = append(problems, p.Error()) })
	h.t.Cleanup(func() { b.Close() })
	return b, problems, err
}

// checkLoad loads a target without problems, and compares it with the State of the cluster.
func (h *harness) checkLoad(t store.Target, want fsm.View) *Backup {
	h.t.Helper()
	b, problems, err := h.load(t)
	if err != nil || len(problems) > 0 {
		h.t.Fatalf("to %+v: got %v, %q", t, err, problems)
	}
	if b.Digest() != want.Digest() || b.Index != want.Index() || len(b.Missing) > 0 {
		h.t.Errorf("to %+v: got index %d, digest %v, missing %v, want %d, %v", t, b.Index, b.Digest(), b.Missing, want.Index(), want.Digest())
	}
	return b
}

// checkRestore restores the index of v, and compares the archived executions with want.
func (h *harness) checkRestore(v fsm.View, want []fsm.ExecID) {
	h.t.Helper()
	checkRestoredHistory(h.t, h.checkLoad(store.Target{Index: v.Index()}, v), v, want)
}

// verify returns the problems of the store, one on each line, and the number of finished executions.
func (h *harness) verify() (problems string, ended int) {
	h.t.Helper()
	b, err := Verify(context.Background(), h.store, h.keys, h.timeline(), func(p error) { problems += p.Error() + "\n" })
	if err != nil {
		h.t.Fatal(err)
	}
	if b != nil {
		_, ended = b.Executions()
	}
	b.Close()
	return problems, ended
}

// checkVerify wants a problem that contains a text, or none if the text is empty.
func (h *harness) checkVerify(want string) {
	h.t.Helper()
	if got, _ := h.verify(); !strings.Contains(got, want) || want == "" && got != "" {
		h.t.Errorf("verify: got the problems %q, want %q", got, want)
	}
}

// awaitCheck waits until the check of an uploader contains a text, or passes if the text is empty.
func (h *harness) awaitCheck(u *Uploader, want string) {
	h.t.Helper()
	h.until(10*time.Minute, "check result "+want, func() bool {
		err := u.Check()
		return err == nil && want == "" || err != nil && want != "" && strings.Contains(err.Error(), want)
	})
}

// metrics returns the backup metrics of a node as a scraper reads them.
func (h *harness) metrics(u *Uploader) (age, healthy float64) {
	h.t.Helper()
	samples := u.Metrics()
	text, err := meter.Text(samples)
	if err != nil || len(samples) == 0 {
		h.t.Fatalf("got %d samples, %v", len(samples), err)
	}
	r, err := meter.Read(strings.NewReader(text))
	if err != nil {
		h.t.Fatal(err)
	}
	return r.Value(meter.BackupAge), r.Value(meter.BackupHealthy)
}

// restoreDir restores a backup into a new data directory, and closes the backup.
func restoreDir(t *testing.T, b *Backup) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := errors.Join(b.Restore(dir, nil), b.Close()); err != nil {
		t.Fatal(err)
	}
	return dir
}

// checkRestoredHistory restores a backup of v, and compares the archived executions with want.
func checkRestoredHistory(t *testing.T, b *Backup, v fsm.View, want []fsm.ExecID) {
	t.Helper()
	if _, ended := b.Executions(); ended != len(want) {
		t.Errorf("index %d: the backup reports %d ended executions, want %d", v.Index(), ended, len(want))
	}
	s, err := history.Open(history.Options{Dir: cluster.HistoryDir(restoreDir(t, b))})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got := archived(t, s, v); !slices.Equal(sorted(got), sorted(want)) {
		t.Errorf("index %d: got the executions %v, want %v", v.Index(), got, want)
	}
}

func sorted(ids []fsm.ExecID) []fsm.ExecID {
	return slices.SortedFunc(slices.Values(ids), fsm.ExecID.Compare)
}

// backupFile returns a backup file of v.
func (c *testCluster) backupFile(v fsm.View) []byte {
	c.t.Helper()
	p := c.leader().p
	var file bytes.Buffer
	z := gzip.NewWriter(&file)
	if err := errors.Join(Write(z, Info{Cluster: p.Cluster}, nil, v, p.Archive.Store()), z.Close()); err != nil {
		c.t.Fatal(err)
	}
	return file.Bytes()
}

func mustRead(t *testing.T, file []byte) *Backup {
	t.Helper()
	b, err := Read(bytes.NewReader(file), Keys{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

// contains reports whether an object or a backup file holds a word. A history block is compressed, but
// keeps the first occurrence of an unusual word as it is.
func contains(data []byte, word string) bool {
	if z, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
		data, _ = io.ReadAll(z)
	}
	return bytes.Contains(data, []byte(word))
}
