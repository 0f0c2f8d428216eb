package chaos

import (
	_ "embed" // the page
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/jepsen/workload"
)

//go:embed page.html
var pageSource string

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"seconds": func(ms int64) string { return fmt.Sprintf("%.1f s", float64(ms)/1000) },
	"join":    strings.Join,
	"mib":     func(bytes int64) int64 { return bytes >> 20 },
}).Parse(pageSource))

// mark is a bar in a chart: x and width are in seconds since the beginning.
type mark struct {
	X, Width, Y, Height float64
	Name                string
}

// lane is one operation of a trace.
type lane struct {
	workload.Op
	Left, Width float64 // in percent
}

// view is the template data for a report.
type view struct {
	*Report
	Rates, Waits []mark // by second
	Bands        []mark // faults
	Led          []mark // leaders
	Width        int
	Most         int     // maximum acknowledgements per second
	Longest      float64 // maximum wait, in seconds
	Found, Told  int     // false results: detected and injected
	Confirmed    int     // number of confirmed faults
	Uses         []use
}

// use counts the operations of a workload by outcome.
type use struct {
	Name                   string
	Done, Refused, Unknown int
}

// chartHeight is the height of each chart, in chart units.
const chartHeight = 100

// WritePage writes the report as a self-contained HTML page.
func (r *Report) WritePage(w io.Writer) error {
	v := view{Report: r, Width: max(len(r.Rate), 1), Most: max(1, slices.Max(append(r.Rate, 0))), Uses: r.uses()}
	v.Found, v.Told = r.Sharp()
	for i, n := range r.Rate {
		h := float64(n) * chartHeight / float64(v.Most)
		v.Rates = append(v.Rates, mark{X: float64(i), Width: .85, Y: chartHeight - h, Height: h})
	}
	v.Waits, v.Longest = r.waitMarks()
	began := r.Began.UnixMilli()
	since := func(ms int64) float64 { return float64(ms-began) / 1000 }
	for _, f := range r.Faults {
		v.Bands = append(v.Bands, mark{X: since(f.Began), Width: float64(f.Lasted()) / 1000, Name: f.Who() + ": " + f.What})
		if f.Confirmed {
			v.Confirmed++
		}
	}
	for i, l := range r.Leaders {
		end := float64(v.Width)
		if i+1 < len(r.Leaders) {
			end = since(r.Leaders[i+1].At)
		}
		v.Led = append(v.Led, mark{X: max(0, since(l.At)), Width: end - max(0, since(l.At)), Name: l.Node})
	}
	return page.Execute(w, v)
}

// waitMarks returns the longest client wait that began in each second, and the overall maximum.
func (r *Report) waitMarks() (marks []mark, longest float64) {
	if r.History == nil {
		return nil, 0
	}
	waits := make([]float64, max(len(r.Rate), 1))
	for _, o := range r.History.Ops {
		if at := int(o.From / 1e6); !o.Patient() && at < len(waits) {
			waits[at] = max(waits[at], float64(o.To-o.From)/1e6)
		}
	}
	longest = max(slices.Max(waits), .001)
	for i, s := range waits {
		h := s * chartHeight / longest
		marks = append(marks, mark{X: float64(i), Width: .85, Y: chartHeight - h, Height: h})
	}
	return marks, longest
}

func (r *Report) uses() []use {
	var out []use
	if o := r.Orders; o != nil {
		out = append(out, use{Name: "orders", Done: o.Started + o.TasksCompleted, Refused: o.Stale})
	}
	if r.History == nil {
		return out
	}
	at := map[string]int{}
	for _, o := range r.History.Ops {
		if !o.Call() {
			continue
		}
		i, ok := at[o.Kind]
		if !ok {
			i, at[o.Kind] = len(out), len(out)
			out = append(out, use{Name: o.Kind})
		}
		switch o.Outcome {
		case workload.Done:
			out[i].Done++
		case workload.Refused:
			out[i].Refused++
		default:
			out[i].Unknown++
		}
	}
	return out
}

// Lanes positions each operation of a trace on a timeline.
func (view) Lanes(trace []workload.Op) []lane {
	from, to := trace[0].From, trace[0].To
	for _, o := range trace {
		from, to = min(from, o.From), max(to, o.To)
	}
	out := make([]lane, len(trace))
	for i, o := range trace {
		whole := float64(max(to-from, 1)) / 100
		out[i] = lane{o, float64(o.From-from) / whole, max(float64(o.To-o.From)/whole, .5)}
	}
	return out
}
