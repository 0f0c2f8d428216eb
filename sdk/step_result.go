package pawl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
)

// Names returns the step's name, followed by its earlier names from Was.
func (s *Step[In, Out]) Names() []string { return append([]string{s.name}, s.options.Was...) }

// EncodeResult returns the JSON of a result, for packages such as pawlsql that store it outside the cluster. It fails
// if the cluster or DecodeResult would reject the result. If a step returns that error, its call is parked.
func (s *Step[In, Out]) EncodeResult(out Out) (string, error) {
	text, err := encodeValue(out, true)
	if err == nil && nestingOf(text) > maxNesting {
		err = fmt.Errorf("the JSON is nested deeper than %d levels", maxNesting)
	}
	if err != nil {
		return "", unusableResult(fmt.Errorf("output: %w", err))
	}
	if _, err = s.DecodeResult(text); err != nil {
		err = &resultError{err}
	}
	return text, err
}

// DecodeResult reverses EncodeResult. A number in an interface value becomes a json.Number, which keeps all digits.
func (s *Step[In, Out]) DecodeResult(text string) (out Out, err error) {
	decoder := json.NewDecoder(strings.NewReader(unwrap(text, reflect.TypeFor[Out]())))
	decoder.UseNumber()
	if err := decoder.Decode(&out); err != nil {
		return out, &mismatchError{Terminal(fmt.Errorf("output: %w", err))}
	}
	return out, nil
}
