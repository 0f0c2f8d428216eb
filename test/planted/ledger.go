package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"
)

// ledgerSeeds is the number of seeds within which the ledger test must detect a bug. CI's sample has shortLedgerSeeds.
const ledgerSeeds, shortLedgerSeeds = 300, 60

// plantInLedger runs the ledger test with the bug in the server and in the Go interpreter. It returns errNotFound if the test passes.
func (f *workspace) plantInLedger(ctx context.Context, b *bug) (finding, error) {
	overlay, err := f.overlay(b)
	if err != nil {
		return finding{}, err
	}
	seeds := ledgerSeeds
	if f.short {
		seeds = shortLedgerSeeds
	}
	goCommand := func(args ...string) ([]byte, error) {
		c := exec.CommandContext(ctx, "go", args...)
		c.Dir, c.WaitDelay = f.root, time.Second
		// The test builds the interpreter itself, so the overlay must be in the environment.
		c.Env = append(environmentWith(b.name), "GOFLAGS="+os.Getenv("GOFLAGS")+" '-overlay="+overlay+"'", fmt.Sprint("PAWL_RUNS=", seeds))
		return c.CombinedOutput()
	}
	binary := filepath.Join(f.temp, "pawl")
	if out, err := goCommand("build", "-o", binary, "./cmd/pawl"); err != nil {
		return finding{}, fmt.Errorf("build the server: %w\n%s", err, out)
	}
	began := time.Now()
	out, err := goCommand("test", "-vet=off", "-count=1", "-run=^TestLedger$", "./test/ledger", "-args", "-pawl", binary, "-languages=go", "-shrink=0", "-families="+b.ledgerFamily)
	violation := regexp.MustCompile(`(seed \d+|case \S+): ` + regexp.QuoteMeta(b.ledgerRule)).Find(out)
	found := finding{layer{pkg: "./test/ledger"}, string(violation), time.Since(began)}
	switch {
	case err == nil:
		return found, errNotFound
	case violation == nil:
		return found, fmt.Errorf("the ledger test failed without reporting %q: %w\n%s", b.ledgerRule, err, out)
	}
	return found, nil
}
