package conductor

import (
	"bufio"
	"errors"
	"io"
	"maps"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/document"
)

func TestLongValuesAreReadOver(t *testing.T) {
	for given, want := range map[string]struct {
		object string
		long   map[string]int
	}{
		`{"a":1,"b":"12345678","c":[1,2]}`:              {`{"a":1,"b":null,"c":[1,2]}`, map[string]int{"b": 10}},
		`{"a":"12345678"}`:                              {`{"a":null}`, map[string]int{"a": 10}},
		` { "a" : {"b":",}\"","c":2} , "d:,": [[],[]]}`: {` { "a" :null, "d:,": [[],[]]}`, map[string]int{"a": 20}},
		`{"a":{"b":1}}`:                                 {`{"a":{"b":1}}`, nil},
		`{"a":"1234567`:                                 {`{"a":"1234567`, nil},
		`[1,2]`:                                         {`[1,2]`, nil},
		`12345678901`:                                   {`12345678901`, nil},
		``:                                              {``, nil},
	} {
		object, long, err := skim(bufio.NewReader(strings.NewReader(given)), 8)
		if err != nil || string(object) != want.object || !maps.Equal(long, want.long) {
			t.Errorf("%s: got %s %v %v, want %s %v", given, object, long, err, want.object, want.long)
		}
	}
	var large *document.TooLargeError
	if _, _, err := skim(bufio.NewReader(strings.NewReader("{"+strings.Repeat(`"a":1,`, 2<<20))), 8); !errors.As(err, &large) {
		t.Errorf("got %v, want that many short values are too large", err)
	}
}

func TestALongValueThatIsLateIsKnownByWhatStandsBeforeIt(t *testing.T) {
	late := &fsm.Rejection{Message: "late"}
	given := io.MultiReader(strings.NewReader(`{"taskId":"t","outputData":{"x":"0123456789`), iotest.ErrReader(late))
	object, long, err := skim(bufio.NewReader(given), 8)
	if want := `{"taskId":"t","outputData":null}`; err != nil || string(object) != want || long["outputData"] != 16 {
		t.Errorf("got %s %v %v, want %s", object, long, err, want)
	}
	given = io.MultiReader(strings.NewReader(`{"taskId":"t"`), iotest.ErrReader(late))
	if _, _, err := skim(bufio.NewReader(given), 8); !errors.Is(err, late) {
		t.Errorf("late before a long value: got %v, want that error", err)
	}
}
