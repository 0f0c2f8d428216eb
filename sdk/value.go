package pawl

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Now returns the worker's time in UTC, in whole milliseconds. A replay returns the same time. In a test
// cluster, it includes the time that the test has skipped.
func Now(c *Context) time.Time {
	return time.UnixMilli(recorded(c, "now", func() int64 { return c.now().UnixMilli() })).UTC()
}

// UUID returns a random UUID of version 4. A replay returns the same UUID.
func UUID(c *Context) string { return recordedUUID(c, "uuid") }

func recordedUUID(c *Context, name string) string {
	return recorded(c, name, func() string {
		b := c.randomBytes(name)
		b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
	})
}

// Random returns a number in [0, 1) that is not suitable for secrets. A replay returns the same number.
func Random(c *Context) float64 {
	return recorded(c, "random", func() float64 {
		b := c.randomBytes("random")
		return float64(binary.BigEndian.Uint64(b[:])>>11) / (1 << 53)
	})
}

// randomBytes returns the source of the next value with this name. It is derived from the execution's seed, so a
// call that is repeated after a restore has the same arguments and the same idempotency key.
func (c *Context) randomBytes(name string) (b [sha256.Size]byte) {
	if len(c.seed) == 0 {
		_, _ = rand.Read(b[:]) // It never fails.
		return b
	}
	return sha256.Sum256(slices.Concat(c.seed, []byte(c.machine.NextRef(name))))
}

// Since guards a change of the code. It returns false in executions that had passed this point before
// the change was deployed, and true in all others. All calls with the same tag return the same answer,
// until ContinueWith.
func Since(c *Context, tag string) bool {
	if c.machine.Enter() != nil {
		return false
	}
	answer, asked := c.since[tag]
	if !asked {
		if c.since == nil {
			c.since = make(map[string]bool)
		}
		answer = recorded(c, replay.GuardPrefix+tag, func() bool { return !c.machine.Past() })
		c.since[tag] = answer
	}
	return answer
}

// recorded returns the recorded value with this name, or records a new one with the next commit.
func recorded[T any](c *Context, name string, generate func() T) (value T) {
	if c.machine.Enter() != nil {
		return value
	}
	input, _ := encodeValue(generate(), true) // All values are scalars.
	f := c.machine.Call(&apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_VALUE, Name: name, Input: input}, nil)
	value, _ = decodeResult[T](c, f) // Only signals have errors.
	return value
}

// SetState writes the top-level fields of state to the execution's variables, with the next commit.
// Clients read them with Execution.State, without a worker. state must encode as a JSON object, and
// all variables together may have 256 KiB; otherwise the execution stalls.
func SetState(c *Context, state any) {
	if c.machine.Enter() != nil {
		return
	}
	input, err := object(state)
	if err == nil && len(input) > maxOutput {
		err = fmt.Errorf("the JSON has %d bytes, which is too large", len(input))
	}
	if err != nil {
		c.machine.Stall("argument of SetState: " + err.Error())
	}
	c.machine.Call(&apiv1.NewCall{Kind: apiv1.CallKind_CALL_KIND_STATE, Name: "state", Input: input, Digest: digest(input)}, nil)
}
