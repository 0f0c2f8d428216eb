package history

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pawlhq/pawl/fsm/types"
)

// order returns a typical execution of an online shop. It has 1.5 KB and 24 terms, and shares half of each with
// other executions.
func order(r *rand.Rand, n int) *types.Kept {
	id := types.ExecID{Hi: uint64(n/10+1) << 16, Lo: uint64(n % 10)}
	body := fmt.Appendf(nil, `{"workflowType":"orders","version":3,"correlationId":"order-%d","input":{"customer":%d,"amount":%d},"tasks":[`, n, r.IntN(50_000), r.IntN(10_000))
	for task := 0; len(body) < 1_400; task++ {
		body = fmt.Appendf(body, `{"taskType":"step_%d","status":"COMPLETED","workerId":"worker-%d","callbackAfterSeconds":0,"output":{"ref":"%016x"}},`, task, r.IntN(20), r.Uint64())
	}
	k := &types.Kept{
		Exec: id, Definition: "orders", Status: types.Completed, Created: types.Millis(n), LeftAt: types.Micros(n + r.IntN(60_000)),
		Body: body, Shared: [][]byte{make([]byte, 3_000)},
	}
	for i := range 12 {
		k.Terms = append(k.Terms, termOf(fmt.Sprint("common", i, r.IntN(3))), r.Uint64())
	}
	k.Key = k.Terms[1]
	return k
}

// cpuTime returns the CPU time that all threads of this process have used.
func cpuTime(b *testing.B) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// filled returns a store with n executions, and the CPU time per execution, excluding the time to generate it.
func filled(b *testing.B, n int) (s *Store, each time.Duration) {
	s = open(b, Options{Dir: b.TempDir()})
	r := rand.New(rand.NewPCG(1, 1))
	const lot = 10_000
	for done := 0; done < n; done += lot {
		made := make([]*types.Kept, lot)
		for i := range made {
			made[i] = order(r, done+i)
		}
		begun := cpuTime(b)
		for i := 0; i < lot; i += 10 {
			entry{left: made[i : i+10]}.add(b, s, uint64(done+i)/10+100)
		}
		if err := s.Sync(context.Background(), s.Through()); err != nil {
			b.Fatal(err)
		}
		each += cpuTime(b) - begun
	}
	return s, each / time.Duration(n)
}

func BenchmarkAdd(b *testing.B) {
	for b.Loop() {
		const n = 500_000
		s, each := filled(b, n)
		u := s.Usage()
		b.ReportMetric(float64(each.Nanoseconds())/1e3, "µs-processor/execution")
		b.ReportMetric(float64(u.Bytes)/n, "B-disk/execution")
		b.ReportMetric(0, "ns/op")
	}
}

func BenchmarkRead(b *testing.B) {
	const n = 140_000
	s, _ := filled(b, n)
	at := s.Through()
	scan := func(b *testing.B, q Scan, want int) {
		for b.Loop() {
			found := 0
			for _, err := range s.Scan(q) {
				if err != nil {
					b.Fatal(err)
				}
				if found++; found == 100 {
					break
				}
			}
			if found != want {
				b.Fatalf("%d found, want %d", found, want)
			}
		}
	}
	b.Run("Get", func(b *testing.B) {
		r := rand.New(rand.NewPCG(2, 2))
		for b.Loop() {
			i := r.IntN(n)
			if k, err := s.Get(types.ExecID{Hi: uint64(i/10+1) << 16, Lo: uint64(i % 10)}, at); k == nil || err != nil {
				b.Fatalf("execution %d: %v", i, err)
			}
		}
	})
	b.Run("TermThatIsNowhere", func(b *testing.B) { scan(b, Scan{At: at, Any: [][]uint64{{termOf("nowhere")}}}, 0) })
	b.Run("KeyThatIsNowhere", func(b *testing.B) { scan(b, Scan{At: at, Any: [][]uint64{{7}}, Key: 7}, 0) })
	b.Run("Newest100", func(b *testing.B) { scan(b, Scan{At: at}, 100) })
	b.Run("Count", func(b *testing.B) {
		for b.Loop() {
			if s.Count(at, types.Completed, "orders", Never).Number != n {
				b.Fatal("miscounted")
			}
		}
	})
}
