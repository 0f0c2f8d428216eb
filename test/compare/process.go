package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

const (
	// programTimeout stops a program that hangs. It allows for valgrind on a busy machine.
	programTimeout = 15 * time.Minute
	// clusterTimeout limits the wait for a cluster to elect a leader, or to answer a request.
	clusterTimeout = 2 * time.Minute
	// clockTick is the unit of CPU times in /proc.
	clockTick = 10 * time.Millisecond
)

// program is a command line with its environment variables.
type program struct{ args, env []string }

// output runs p and returns its standard output. p inherits only the variables that locate programs and libraries,
// so the caller's settings for Pawl, Go, Python and Node cannot change the work.
func output(ctx context.Context, p program) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.args[0], p.args[1:]...)
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH")}, p.env...)
	cmd.Stderr = os.Stderr // An SDK's warnings show that timeouts have disturbed the measurement.
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cmd, errors.Join(err, ctx.Err()))
	}
	return out, nil
}

// cluster is a running cluster with a leader.
type cluster struct {
	fleet  *fleet.Fleet
	leader *fleet.Node
}

// withCluster starts nodes with empty data directories, calls use, and then kills the nodes and deletes their data.
func withCluster(ctx context.Context, binary string, nodes int, use func(cluster) error) error {
	dir, err := os.MkdirTemp("", "pawl-compare-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	f, err := fleet.New(dir, nodes, "lan")
	if err != nil {
		return err
	}
	defer f.Stop()
	for _, n := range f.Nodes {
		n.Program = binary
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	if err := f.Start(ctx); err != nil {
		return err
	}
	leader, err := f.Leader(ctx)
	if err != nil {
		return err
	}
	return use(cluster{f, leader})
}

// address returns only the leader's address, so that no run pays for forwarded requests.
func (c cluster) address() string { return c.leader.Client }

// get returns the body of the leader's response to a GET request.
func (c cluster) get(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+c.address()+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	return io.ReadAll(res.Body)
}

// checkLeases returns an error if a lease has expired, because the worker has then repeated some of its work.
func (c cluster) checkLeases(ctx context.Context) error {
	metrics, err := c.get(ctx, "/metrics")
	if err != nil {
		return err
	}
	if !strings.Contains(string(metrics), "\npawl_leases_expired_total 0\n") {
		return errors.New("pawl_leases_expired_total is not 0, so the count may include retries; use a machine with less load")
	}
	return nil
}

// cpuTime returns the user and system time of all nodes.
func (c cluster) cpuTime() (total time.Duration, err error) {
	for _, n := range c.fleet.Nodes {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
		if err != nil {
			return 0, fmt.Errorf("read the CPU time of %s: %w: %s", n.Name, err, n.LastLog())
		}
		used, err := parseCPUTime(string(stat))
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}

// parseCPUTime returns the sum of the fields utime and stime of /proc/PID/stat.
func parseCPUTime(stat string) (time.Duration, error) {
	const utime = 11 // its index after the program's name, which may contain spaces and parentheses
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if len(fields) < utime+2 {
		return 0, fmt.Errorf("the process status %q has no CPU times", stat)
	}
	user, userErr := strconv.Atoi(fields[utime])
	system, systemErr := strconv.Atoi(fields[utime+1])
	return time.Duration(user+system) * clockTick, errors.Join(userErr, systemErr)
}
