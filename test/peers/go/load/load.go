// Package load is the load generator that the three Go programs share. It checks the result of every execution.
package load

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Settings is the only argument of a program, encoded as JSON.
type Settings struct {
	Address  string  `json:"address"`            // the nodes of Pawl, the database of DBOS, or the ingress of Restate
	Admin    string  `json:"admin,omitempty"`    // the URL of Restate's admin API
	Endpoint string  `json:"endpoint,omitempty"` // the address on which the program serves Restate's invocations
	InFlight int     `json:"in_flight"`
	WarmUp   float64 `json:"warm_up"` // in seconds
	Seconds  float64 `json:"seconds"`
	Keys     int     `json:"keys,omitempty"` // selects the counter workload
}

// Result is the last line that a program prints, encoded as JSON.
type Result struct {
	PerSecond float64 `json:"per_second"` // executions
	P50       float64 `json:"p50_ms"`
}

// Payload is the input and the output of the function and of each step.
type Payload struct {
	P string `json:"p"`
}

// width is the length of Payload.P that makes the JSON 256 bytes long.
const width = 248

// Step is the body of a step. It drops the first character and appends mark, so the result of an
// execution shows which steps ran, and in which order.
func Step(in Payload, mark string) Payload { return Payload{in.P[1:] + mark} }

// Main parses the settings and calls run. It exits with code 1 if run fails.
func Main(run func(Settings) error) {
	var s Settings
	err := errors.New("expected one argument with the settings; run make bench-peers")
	if len(os.Args) == 2 {
		err = json.Unmarshal([]byte(os.Args[1]), &s)
	}
	if err == nil {
		err = run(s)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// Measure keeps s.InFlight calls of execute in flight, and prints the Result. The warm-up starts after
// one execution has completed. An execution counts with the fraction of its time that lies in the measured
// interval, because executions tend to complete in waves.
func (s Settings) Measure(execute func(Payload) (Payload, error)) error {
	var count atomic.Int64
	return s.measure(func() error {
		in := Payload{fmt.Sprintf("%0*d", width, count.Add(1))}
		out, err := execute(in)
		if want := in.P[3:] + "abc"; err == nil && out.P != want {
			err = fmt.Errorf("wrong result %q, expected %q", out.P, want)
		}
		return err
	})
}

func (s Settings) measure(one func() error) error {
	if err := one(); err != nil {
		return err
	}
	start := time.Now().Add(time.Duration(s.WarmUp * float64(time.Second)))
	end := start.Add(time.Duration(s.Seconds * float64(time.Second)))
	latencies, errs := make([][]time.Duration, s.InFlight), make([]error, s.InFlight)
	shares := make([]float64, s.InFlight)
	var callers sync.WaitGroup
	for i := range s.InFlight {
		callers.Go(func() {
			for began := time.Now(); began.Before(end) && errs[i] == nil; began = time.Now() {
				errs[i] = one()
				took := time.Since(began)
				if inside := min(took, end.Sub(began)) - max(0, start.Sub(began)); inside > 0 {
					shares[i] += inside.Seconds() / took.Seconds()
					latencies[i] = append(latencies[i], took)
				}
			}
		})
	}
	callers.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	all := slices.Concat(latencies...)
	var executions float64
	for _, share := range shares {
		executions += share
	}
	slices.Sort(all)
	return json.NewEncoder(os.Stdout).Encode(Result{executions / s.Seconds, all[len(all)/2].Seconds() * 1000})
}
