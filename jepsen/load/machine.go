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

// Machine holds the median times of basic operations on this machine, without Pawl. Results from different machines
// or days are comparable as multiples of these times.
type Machine struct {
	Sync float64 `json:"sync_ms"`       // overwrite and sync one page, as the log does
	Trip float64 `json:"round_trip_ms"` // round trip of a payload over loopback
	JSON float64 `json:"json_ms"`       // 1,000 payloads decoded by encoding/json
}

// Floor returns the disk and network time of three steps on a multi-node cluster, in milliseconds. Each of the four
// commits needs a round trip to the leader, a sync there, a round trip to a follower, and a sync there.
func (m Machine) Floor() float64 { return 4 * 2 * (m.Sync + m.Trip) }

// samples is the number of measurements for a median.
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
	go func() { // exits when the listener or the client closes
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			_, _ = io.Copy(c, c) // the client reports any failure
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
