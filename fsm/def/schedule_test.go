package def

import "testing"

func TestParseSchedule(t *testing.T) {
	s, problems := ParseSchedule([]byte(`{"name":"s","cronExpression":"0 0 9 * * MON-FRI","zoneId":"Europe/London","paused":false,
		"startWorkflowRequest":{"name":"w","version":1},"scheduleStartTime":1,"scheduleEndTime":2}`))
	if len(problems) > 0 || s.Name != "s" || s.Start.Name != "w" || len(s.Crons) != 1 || s.Crons[0] != (CronSchedule{"0 0 9 * * MON-FRI", "Europe/London"}) {
		t.Errorf("got %+v, %v", s, problems)
	}
	// A list wins over the single expression, and a zone that is not given is UTC.
	s, problems = ParseSchedule([]byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"w"},
		"cronSchedules":[{"cronExpression":"@hourly"},{"cronExpression":"0 * * * * *","zoneId":"GMT+04:00"}]}`))
	if len(problems) > 0 || len(s.Crons) != 2 || s.Crons[0] != (CronSchedule{"@hourly", "UTC"}) {
		t.Errorf("got %+v, %v", s, problems)
	}
	s, problems = ParseSchedule([]byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"w"},"paused":true,"pausedReason":"holidays",
		"runCatchupScheduleInstances":true,"overlapPolicy":"BUFFER_ONE","jitterSeconds":60}`))
	if len(problems) > 0 || !s.Paused || s.PausedReason != "holidays" || s.Catchup != CatchupAll || s.Overlap != OverlapBuffer || s.Jitter != 60 {
		t.Errorf("got %+v, %v", s, problems)
	}
	for src, want := range map[string]Problem{
		`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"w"},"catchupPolicy":"none"}`:                    {Path: "catchupPolicy", Message: "allowed are LATEST, ALL and ONCE"},
		`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"w"},"overlapPolicy":"no"}`:                      {Path: "overlapPolicy", Message: "allowed are ALLOW, SKIP"},
		`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"w"},"jitterSeconds":-1}`:                        {Path: "jitterSeconds", Message: "allowed are 0 to 86400"},
		`{"name":"s","cronExpression":"@daily","zoneId":"GMT+20:00","startWorkflowRequest":{"name":"w"}}`:                      {Path: "zoneId", Message: "allowed is the name of a time zone"},
		`{"cronExpression":"@daily","startWorkflowRequest":{"name":"w"}}`:                                                      {Path: "name", Message: "is required"},
		`{"name":"s","cronExpression":"@daily"}`:                                                                               {Path: "startWorkflowRequest", Message: "is required"},
		`{"name":"s","startWorkflowRequest":{"name":"w"}}`:                                                                     {Path: "cronExpression", Message: "is required"},
		`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{}}`:                                                     {Path: "startWorkflowRequest.name", Message: "is required"},
		`{"name":"s","cronExpression":"@daily","zoneId":"half past","startWorkflowRequest":{"name":"w"}}`:                      {Path: "zoneId", Message: "allowed is the name of a time zone"},
		`{"name":"s","cronExpression":"@daily","scheduleStartTime":5,"scheduleEndTime":5,"startWorkflowRequest":{"name":"w"}}`: {Path: "scheduleEndTime", Message: "is not after"},
		`{"name":"s","cronSchedules":[{"cronExpression":"* * *"}],"startWorkflowRequest":{"name":"w"}}`:                        {Path: "cronSchedules[0].cronExpression", Message: "found 3 fields"},
		`{"name":"s","cronExpression":"@daily","scheduleStartTime":"soon","startWorkflowRequest":{"name":"w"}}`:                {Path: "scheduleStartTime", Message: "allowed is an integer"},
	} {
		if s, problems := ParseSchedule([]byte(src)); s != nil || !mentions(problems, want) {
			t.Errorf("%s: got %v, want %v", src, problems, want)
		}
	}
}

func TestParseCron(t *testing.T) {
	for _, good := range []string{
		"* * * * * *", "0 0 * ? * *", "0 0 9 * * MON-FRI", "0 0/5 14,18 * * ?", "0 0 6 L * *", "0 0 6 L-3 * *", "0 0 6 LW * *", "0 0 6 15W * *",
		"0 0 6 ? * 5L", "0 0 6 ? * friL", "0 0 6 ? * MON#1", "0 0 6 ? * 5#2", "10-20/3 1,2,3-5 */2 1-7 jan-MAR SUN", "0 0 0 * * 5-7", "0 0 0 * * SAT-SUN",
		"@daily", "@Hourly", "  0   0 0 1 1 *", "0 9 * * *", "*/5 0-6 1,15 * fri", "0 0 0 29 2 ? 2028-2096/4",
		"0 0 0/24 * * *", "0 0/60 * * * *", "0/86400 * * * * *", "0 0 22-2 ? * FRI-MON *", "0 0 9 ? * L *", "0 0 9 ? * 0 *",
	} {
		if _, fault := ParseCron(good); fault != "" {
			t.Errorf("%q: got %s, want none", good, fault)
		}
	}
	for bad, want := range map[string]string{
		"":                "is required: a cron expression such as 0 0 9 * * MON-FRI",
		"0 9 * *":         `found 4 fields in "0 9 * *", allowed are five: minute, hour, day of month, month, day of week; six, with seconds first; or seven, with the year last`,
		"0 0 0 1 1 * 25":  `found "25" for the year in "0 0 0 1 1 * 25", allowed is *, numbers from 1970 to 2199, ranges, steps with / and lists with commas`,
		"60 * * * * *":    `found "60" for the second in "60 * * * * *", allowed is *, numbers from 0 to 59, ranges, steps with / and lists with commas`,
		"0 0 24 * * *":    `found "24" for the hour in "0 0 24 * * *", allowed is *, numbers from 0 to 23, ranges, steps with / and lists with commas`,
		"0 0 0 0 * *":     `found "0" for the day of month in "0 0 0 0 * *", allowed is *, numbers from 1 to 31, ranges, steps with / and lists with commas, ?, L, L-n, LW and nW`,
		"0 0 0 * 13 *":    `found "13" for the month in "0 0 0 * 13 *", allowed is *, numbers from 1 to 12 or names such as JAN, ranges, steps with / and lists with commas`,
		"0 0 0 ? * MON#6": `found "MON#6" for the day of week in "0 0 0 ? * MON#6", allowed is *, numbers from 0 to 7 or names such as SUN, ranges, steps with / and lists with commas, ?, nL and n#k`,
	} {
		if _, got := ParseCron(bad); got != want {
			t.Errorf("%q: got %s, want %s", bad, got, want)
		}
	}
	for _, bad := range []string{"? * * * * *", "0 0 0 * ? *", "*/0 * * * * *", "*/9999999999 * * * * *", "5-1 * * * * *", "1,,2 * * * * *", "a * * * * *", "0 0 0 32W * *",
		"0 0 0 L-31 * *", "0 0 0 * FOO *", "0 0 0 * * L", "-1 * * * * *", "1- * * * * *", "0 0 0 * * 8", "@never", "00000 * * * * *", "0 0 0 0 0 0 0 0", "0 0 22-2 * * *", "0 0 9 ? * 8 *", "0 0 0 1 1 ? 2030-2028", "60 * * * *", "* * * * * ? ?"} {
		if _, fault := ParseCron(bad); fault == "" {
			t.Errorf("%q: is taken", bad)
		}
	}
}

// What version 1 of the machine refuses is marked, and nothing else.
func TestExpressionsThatAreNewerAreMarked(t *testing.T) {
	for text, want := range map[string]bool{
		"0 0 0/24 * * *": true, "0 0/60 * * * *": true, "0 0 22-2 ? * * *": true, "0 0 9 ? * FRI-MON *": true, "0 0 9 ? * L *": true,
		"0 0 0/23 * * *": false, "0 0 9 ? * 2-6 *": false, "0 0 9 * * SAT-SUN": false, "0 9 * * */2": false, "@daily": false,
	} {
		if c, fault := ParseCron(text); fault != "" || c.Newer != want {
			t.Errorf("%s: got %v %s, want %v", text, c.Newer, fault, want)
		}
	}
}
