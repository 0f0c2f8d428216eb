package cluster

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
	"testing/iotest"

	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestWhatIsReadAheadIsTheStream(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	failed := errors.New("failed")
	for range 20 {
		want := make([]byte, r.IntN(3*readaheadChunks*pieceSize))
		for i := range want {
			want[i] = byte(r.Uint32())
		}
		for _, end := range []error{io.EOF, failed} {
			a := readAhead(io.MultiReader(iotest.HalfReader(bytes.NewReader(want)), iotest.ErrReader(end)))
			got, err := io.ReadAll(a)
			a.stop()
			if !bytes.Equal(got, want) || end == failed && !errors.Is(err, failed) || end == io.EOF && err != nil {
				t.Fatalf("got %d bytes of %d, and %v instead of %v", len(got), len(want), err, end)
			}
		}
		a := readAhead(bytes.NewReader(want))
		if _, err := a.Read(make([]byte, 10)); err != nil && len(want) > 0 {
			t.Error(err)
		}
		a.stop() // in the middle
	}
}
