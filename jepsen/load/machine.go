package load

import (
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

// Machine is what this machine takes without Pawl, at p50: figures of two machines, or of two days,
// compare as multiples of these.
type Machine struct {
	Sync float64 `json:"sync_ms"`       // a page that is written over another, as the log does
	Trip float64 `json:"round_trip_ms"` // a payload over loopback and back
	JSON float64 `json:"json_ms"`       // 1,000 payloads decoded by encoding/json
}

// Floor is the time that disks and wires take of three steps on several nodes, in milliseconds. Each
// of four commits is a trip to the leader, its sync, a trip to a follower, and that one's sync.
func (m Machine) Floor() float64 { return 4 * 2 * (m.Sync + m.Trip) }

// samples is how often something is done for its median.
const samples = 101

func median(times int, do func() error) (millis float64, err error) {
	took := make([]time.Duration, times)
	for i := range took {
		began := time.Now()
		if err := do(); err != nil {
			return 0, err
		}
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return quantile(took, 0.5), nil
}

func measureMachine(dir string) (m Machine, err error) {
	if m.Sync, err = syncTime(dir); err != nil {
		return m, err
	}
	if m.Trip, err = tripTime(); err != nil {
		return m, err
	}
	text := input()
	m.JSON, err = median(samples, func() (err error) {
		for range 1000 {
			err = json.Unmarshal(text, new(any))
		}
		return err
	})
	return m, err
}

func syncTime(dir string) (float64, error) {
	fs, err := disk.Dir(dir)
	if err != nil {
		return 0, err
	}
	f, err := fs.Open("probe", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	page := make([]byte, 4096)
	return median(samples, func() error {
		_, err := f.WriteAt(page, 0)
		return errors.Join(err, f.Sync())
	})
}

func tripTime() (float64, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close()
	go func() { // ends with the listener, or with its client
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			_, _ = io.Copy(c, c) // the client sees what fails
		}
	}()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return 0, err
	}
	defer c.Close()
	text := input()
	return median(samples, func() error {
		if _, err := c.Write(text); err != nil {
			return err
		}
		_, err := io.ReadFull(c, text)
		return err
	})
}
