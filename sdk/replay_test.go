package pawl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// agentRecording has no digests, so all calls are matched by their inputs.
const agentRecording = `{"format":"pawl.recording","formatVersion":1,"future":true,"entries":3,
"execution":{"id":"e","name":"agent","version":1,"function":true,"status":"COMPLETED","input":{"result":"hi"},"output":{"result":"shipped"}},
"calls":[
{"id":2,"ref":"a.model","name":"a.model","kind":"STEP","outcome":"COMPLETED","entry":1,"input":{},"output":{"id":"1","order":9007199254740993}},
{"id":3,"ref":"a.tool","name":"a.tool","kind":"STEP","outcome":"COMPLETED","entry":2,"input":{"order":9007199254740993,"id":"1"},"output":{"result":"found"}},
{"id":4,"ref":"a.model__2","name":"a.model","kind":"STEP","outcome":"COMPLETED","entry":3,"input":{},"output":{"text":"shipped"}}]}`

const recordedOrder = 9007199254740993

type modelAnswer struct {
	ID    string `json:"id,omitempty"`
	Order int64  `json:"order,omitempty"`
	Text  string `json:"text,omitempty"`
}

// replayAgent replays an agent whose live model gives the answers, and describes the outcome.
func replayAgent(t *testing.T, recording string, answers []modelAnswer, opts ...ReplayOption) string {
	model, tool := NewInlineStep[modelAnswer]("a.model"), NewInlineStep[string]("a.tool")
	agent := NewFunction("agent", func(c *Context, history string) (string, error) {
		for turn := 0; ; turn++ {
			c.Logger().Info("turn")
			answer := model.Must(c, nil, func(context.Context) (modelAnswer, error) {
				if turn == len(answers) {
					return modelAnswer{}, errors.New("no answer to " + history)
				}
				return answers[turn], nil
			})
			switch {
			case answer.Text != "":
				return answer.Text, nil
			case answer.Order != 0:
				history += tool.Must(c, answer, func(context.Context) (string, error) { panic("the tool has run") })
			}
		}
	})
	if answers != nil {
		opts = append(opts, ReplayLive(model))
	}
	path := filepath.Join(t.TempDir(), "run.json")
	if err := os.WriteFile(path, []byte(recording), 0o600); err != nil {
		t.Fatal(err)
	}
	o, err := Replay(path, append([]ReplayOption{ReplayOnly(agent, model, tool), ReplayLogger(slog.New(slog.DiscardHandler))}, opts...)...)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%s %s %s %v %s", o.Status, string(o.Result), o.NewCalls, o.Differences, o.Reason)
}

func TestReplayReportsDifferencesAndInvalidFiles(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"", "", `completed "shipped" [] []`},
		{`{"order":9007199254740993,`, `{"order":9007199254740993.0,`, `completed "shipped" [] []`},
		{`{"order":9007199254740993,`, `{"order":9007199254740992,`, "a.tool has other arguments: input.order is 9007199254740993, but was 9007199254740992"},
		{`,"id":"1"}`, `}`, `input.id is "1", but was missing`},
		{`{"result":"shipped"}`, `{"result":"lost"}`, `output.result is "shipped", but was "lost"`},
		{`"future":true`, `"attempts":[{"serial":1,"ref":"$function","output":{"result":"raw"}}]`, `but was "raw"`},
		{`"status":"COMPLETED"`, `"status":"FAILED"`, "the status is completed, but was FAILED"},
		{`"output":{"id":"1"`, `"output":{"text":"shipped"`, "does not make the recorded call a.tool"},
		{`{"text":"shipped"}`, `{}`, "makes the new call a.model__3"},
		{`"found"`, `7`, "the function stalls: the recorded result of a.tool does not fit"},
		{`"formatVersion":1,`, `"formatVersion":3,"masked":7,`, "reads only up to 2"},
		{`pawl.recording`, `other`, "not a recording"},
		{`}]}`, ``, "not a valid recording"},
		{`"function":true`, `"function":false`, "pawl definition test"},
		{`"version":1`, `"version":2`, "version 2 of the function agent is not declared"},
		{`"STEP"`, `"LEAP"`, "unknown kind"},
	} {
		if got := replayAgent(t, strings.Replace(agentRecording, c.old, c.new, 1), nil); !strings.Contains(got, c.want) {
			t.Errorf("with %s: got %s, want %s", c.new, got, c.want)
		}
	}
}

func TestReplayWithChangedValuesNeverUsesAStaleResult(t *testing.T) {
	for want, opt := range map[string]ReplayOption{
		`completed "shipped" [] []`:                 ReplayResult("a.tool", "found"),
		`completed "lost" []`:                       ReplayResult("a.model__2", modelAnswer{Text: "lost"}),
		`waiting  [{a.model__3 a.model {}}]`:        ReplayResult("a.tool", "missing"),
		`waiting  [{a.tool__2 a.tool {"order":7}}]`: ReplayResult("a.model", modelAnswer{Order: 7}),
		`makes the new call a.model__3`:             ReplayInput("hello"),
		`names are [a.model, a.model__2, a.tool]`:   ReplayResult("model", 1),
		`no call "charge"`:                          BreakAt("charge", func() {}),
		`no child e2`:                               ReplayChild("e2"),
		`no resource of type *pawl.warehouse`:       ReplayLive(NewMethodStep("reserve", (*warehouse).reserve)),
	} {
		if got := replayAgent(t, agentRecording, nil, opt); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestLiveModelRunsAgainstRecordedTools(t *testing.T) {
	lookup := modelAnswer{ID: "new", Order: recordedOrder}
	for want, answers := range map[string][]modelAnswer{
		`completed "shipped" [] []`:                  {lookup, {Text: "shipped"}},
		`completed "late" [{a.model__3 a.model {}}]`: {{}, lookup, {Text: "late"}},
		`waiting  [{a.tool__2 a.tool {"order":7}}]`:  {{Order: 7}},
		`no answer to hifound`:                       {lookup},
	} {
		if got := replayAgent(t, agentRecording, answers); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestReplayShowsLogsAndMayStopAtABreakpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		began := time.Now()
		got := replayAgent(t, agentRecording, nil, ReplayLogger(slog.New(slog.NewTextHandler(&log, nil))), BreakAt("a.tool", func() { <-time.After(time.Hour) }))
		if lines := strings.Count(log.String(), "msg=turn"); !strings.HasPrefix(got, "completed") || lines != 2 || time.Since(began) != time.Hour {
			t.Errorf("got %s with %d log lines after %v, want a completion with 2 lines after one hour", got, lines, time.Since(began))
		}
	})
}
