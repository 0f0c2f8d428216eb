package conductor

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm"
)

func logRoutes() []route {
	return []route{
		{method: "POST", path: "/tasks/{taskId}/log", about: "Add a line to a task's log", does: reads((*API).addLog)},
		{method: "GET", path: "/tasks/{taskId}/log", about: "Get a task's log", does: does((*API).getLogs), tells: []TaskLog{}},
	}
}

func (a *API) addLog(c *call, line Line) (any, error) {
	id, err := fsm.ParseID(c.path["taskId"])
	if err != nil || id.Serial == 0 {
		return nil, notFound("No such task found by id: " + c.path["taskId"])
	}
	return empty{}, a.keepLogs(c, id, []TaskLog{{Log: Remark(line)}})
}

// keepLogs adds lines to the log of a task. One that is too long for a line becomes several.
func (a *API) keepLogs(c *call, id fsm.TaskID, logs []TaskLog) error {
	var lines []fsm.LogLine
	for _, l := range logs {
		text := strings.ToValidUTF8(string(l.Log), "\ufffd")
		for len(text) > fsm.MaxLogLine {
			end := fsm.MaxLogLine
			for !utf8.RuneStart(text[end]) {
				end--
			}
			lines = append(lines, fsm.LogLine{At: fsm.Millis(l.CreatedTime), Text: text[:end]})
			text = text[end:]
		}
		lines = append(lines, fsm.LogLine{At: fsm.Millis(l.CreatedTime), Text: text})
	}
	// What would push itself out is not sent.
	for part := range slices.Chunk(lines[max(0, len(lines)-fsm.MaxLogLines):], logLinesAtOnce) {
		if _, err := a.change(c, &fsm.AppendLogs{Task: id, Lines: part}); err != nil {
			return err
		}
	}
	return nil
}

// logLinesAtOnce are as many lines as fit one command, however long they are.
const logLinesAtOnce = fsm.MaxCommandBytes / (2 * fsm.MaxLogLine)

func (a *API) getLogs(c *call) (any, error) {
	id, err := fsm.ParseID(c.path["taskId"])
	if err != nil {
		return []TaskLog{}, nil //nolint:nilerr // nothing is logged about what there is not
	}
	v, err := a.viewOf(c, id.Exec)
	if err != nil {
		return nil, err
	}
	if err := a.deps.Gate.RequireTask(c.ctx, v, id); err != nil {
		return nil, err
	}
	logs := []TaskLog{}
	for l := range v.Logs(id) {
		logs = append(logs, TaskLog{Log: Remark(l.Text), TaskID: Text(id.String()), CreatedTime: Whole(l.At)})
	}
	return logs, nil
}
