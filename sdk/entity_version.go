package pawl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"sync"
)

// stateVersionKey is the member of a state that holds its version. A state without it has version 1.
const stateVersionKey = "pawl.version"

var errNewerState = errors.New("deploy the newer code")

// stateFormat describes how the code of an entity reads and writes its stored states.
type stateFormat struct {
	goType   reflect.Type
	fields   declaredFields
	defaults jsonObject // the fields of the initial state that differ from the zero value
	version  int        // 0 unless the entity has a migration
	migrate  func(state map[string]any, version int) (map[string]any, error)
	// methods has the names from NewMethod and RemoteMethod as its keys. Check assumes that some worker serves them.
	methods *sync.Map
	warning *sync.Once // limits the log to one warning about lost fields
}

// WithStateVersion returns a copy of e whose states have a version, which is at least 2. Declare the methods on the
// result. A worker leaves a call to other workers if the stored state has a higher version than its own.
//
// migrate gets the JSON object of an older state and its version, and returns the object for the given version. Numbers
// arrive as json.Number. migrate must be deterministic, may change its argument, and does not run for a new key. Its
// result commits with the next call that completes. An error or a panic stalls the call, and the state is unchanged.
//
// WithStateVersion panics with the file and line of the declaration if version is below 2 or migrate is nil.
func (e *Entity[S]) WithStateVersion(version int, migrate func(state map[string]any, version int) (map[string]any, error)) *Entity[S] {
	if version < 2 || migrate == nil {
		panic(fmt.Sprintf("pawl: %s: entity %q: WithStateVersion needs a version from 2 and a migrate function", declarationLocation(), e.name))
	}
	versioned := *e
	versioned.format.version, versioned.format.migrate = version, migrate
	return &versioned
}

// upgrade returns a stored state in the current version, without stateVersionKey.
func (f *stateFormat) upgrade(stored string) (text string, migrated bool, err error) {
	if f.version == 0 && !strings.Contains(stored, stateVersionKey) {
		return stored, false, nil
	}
	members := parseObject(stored)
	if len(members) == 0 { // A new key starts with the defaults of the current version.
		return stored, false, nil
	}
	version, err := strconv.ParseFloat(cmp.Or(string(members[stateVersionKey]), "1"), 64)
	if err != nil || version < 1 || version != math.Trunc(version) {
		return "", false, fmt.Errorf("field %s: the value must be an integer from 1", stateVersionKey)
	}
	delete(members, stateVersionKey)
	switch current := max(f.version, 1); {
	case version > float64(current):
		return "", false, fmt.Errorf("the state has version %v, but this code has state version %d; %w", version, current, errNewerState)
	case version == float64(current):
		return members.String(), false, nil
	}
	if text, err = f.runMigration(members.String(), int(version)); err != nil {
		return "", false, fmt.Errorf("migrate failed for version %v: %w; fix migrate", version, err)
	}
	return text, true, nil
}

func (f *stateFormat) runMigration(stored string, version int) (text string, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = &PanicError{Value: v}
		}
	}()
	state, _ := parseExact(stored).(map[string]any)
	if state, err = f.migrate(state, version); err != nil {
		return "", err
	}
	if state == nil {
		return "", errors.New("it returned a nil map")
	}
	if text, err = object(state); err != nil {
		return "", err
	}
	// A misspelled key yields nil. A nil slice or map is valid if migrate may have copied it from the stored state.
	if path := lostNull(f.goType, parseExact(text), "", !strings.Contains(stored, "null")); path != "" {
		return "", fmt.Errorf("field %s: nil would become the zero value, so return a value or omit the field", path)
	}
	members := parseObject(text) // The map may be shared, so it is not changed.
	delete(members, stateVersionKey)
	return members.String(), nil
}

// stamp adds the version to the JSON of a state. Version 1 is omitted, as in the states of earlier SDKs.
func (f *stateFormat) stamp(text string) string {
	if f.version == 0 {
		return text
	}
	members := parseObject(text)
	members[stateVersionKey] = json.RawMessage(strconv.Itoa(f.version))
	return members.String()
}

// parseExact returns the value of valid JSON, with json.Number for its numbers.
func parseExact(text string) (value any) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	_ = decoder.Decode(&value)
	return value
}
