package chaos

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestStoredTrialDecidesTheOutcome(t *testing.T) {
	for result, want := range map[string]Outcome{
		`{"runs":{"e/pay":1}}`:                          Valid,
		`{"runs":{"e/pay":1},"dispatched":{"e":false}}`: Valid,
		`{"runs":{}}`:                                   NotProven,
		`{"runs":{"e/pay":1,"e/render":2}}`:             Violated,
		`{"runs":{"e/pay":1},"failures":["timed out"]}`: Violated,
		`{"runs":{"e/pay":1},"dispatched":{"e":true}}`:  Violated,
	} {
		var e Evidence
		text := `{"nodes":3,"replicas_equal":true,"faults":[{"kind":"worker-freeze","confirmed":true,"trial":` + result + `}]}`
		if err := json.Unmarshal([]byte(text), &e); err != nil {
			t.Fatal(err)
		}
		if r, err := e.Judge(); err != nil || r.Outcome != want {
			t.Errorf("%s: got %+v and %v, want %s", result, r, err, want)
		}
	}
}

func TestTrialsRunOnlyOnRequestAndNeedNoOtherWorker(t *testing.T) {
	for _, k := range trialFaults {
		if slices.Contains(DefaultKinds(true), k.name) {
			t.Errorf("%s is a default fault, which changes the schedules of recorded seeds", k.name)
		}
		if err := (&Run{Faults: []string{k.name}}).omitWorkers(); err != nil {
			t.Errorf("%s: %v", k.name, err)
		}
	}
}
