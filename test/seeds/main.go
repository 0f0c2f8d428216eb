// Command seeds runs the random tests that seeds.txt lists. By default it uses the recorded seeds, for
// "make release-check". With -search it draws new seeds, for "make search". Run it from the root of the repository.
//
// It exits with 1 if a batch of seeds fails, and prints the line of seeds.txt that repeats that batch.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/pawlhq/pawl/test/shard"
)

// options are the flags of the command.
type options struct {
	only   string
	shard  shard.Shard
	search time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.only, "only", "", "a regular expression that selects lines of "+seedFile)
	flag.Var(&o.shard, "shard", "run only a part of the recorded seeds, such as 1/3")
	flag.Func("search", "start batches with new seeds for this `duration`", func(text string) (err error) {
		if o.search, err = time.ParseDuration(text); err != nil || o.search <= 0 {
			return errors.New("want a positive duration, such as 30m")
		}
		return nil
	})
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Stdout, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "seeds:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, o options) error {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return fmt.Errorf("only: %w", err)
	}
	entries, err := readEntries()
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e entry) bool { return !only.MatchString(e.String()) })
	batches := shard.Select(o.shard, recordedBatches(entries))
	if len(batches) == 0 {
		return fmt.Errorf("no batch of %s matches %q in shard %s", seedFile, o.only, &o.shard)
	}
	dir, err := os.MkdirTemp("", "pawl-seeds-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r := &runner{out: out, dir: dir}
	if err := r.compile(ctx, batches); err != nil {
		return err
	}
	if o.search > 0 {
		r.search(ctx, batches, time.Now().Add(o.search))
	} else {
		r.runAll(ctx, batches, func() bool { return true })
	}
	return errors.Join(r.report(o.search > 0), ctx.Err())
}
