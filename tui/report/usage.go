package report

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"baton/tui/record"
)

// WarmUp is the initial period in which caches fill. Growth rates exclude this period.
const WarmUp = 10 * time.Minute

// Usage is a table of resource usage, with one row per sample and one column per metric.
type Usage struct {
	At      []time.Duration // offsets from the first frame of the recording
	Columns []Column
}

// Column holds one metric of one process.
type Column struct {
	Name   string
	Values []float64 // one value per sample; NaN if the process did not respond
	Growth float64   // least-squares slope per hour after WarmUp; NaN for a short run
}

const mib = 1 << 20

// heapColumn is the JSON key for the console's heap size in MiB.
const heapColumn = "of it heap"

// NewUsage builds the usage table from the samples of a recording.
func NewUsage(samples []record.Usage) Usage {
	var u Usage
	var ids []string
	for _, s := range samples {
		u.At = append(u.At, s.At)
		ids = slices.AppendSeq(ids, maps.Keys(s.Nodes))
	}
	slices.Sort(ids)
	add := func(name string, of func(record.Usage) (v float64, known bool)) {
		c := Column{Name: name}
		for _, s := range samples {
			v, known := of(s)
			if !known {
				v = math.NaN()
			}
			c.Values = append(c.Values, v)
		}
		c.Growth = growthPerHour(u.At, c.Values)
		u.Columns = append(u.Columns, c)
	}
	sampled := func(s record.Usage) bool { return s.Console.Goroutines > 0 }
	add("console goroutines", func(s record.Usage) (float64, bool) { return float64(s.Console.Goroutines), sampled(s) })
	add("console MiB", func(s record.Usage) (float64, bool) { return float64(s.Console.TotalBytes) / mib, sampled(s) })
	add(heapColumn, func(s record.Usage) (float64, bool) { return float64(s.Console.HeapBytes) / mib, sampled(s) })
	for _, id := range slices.Compact(ids) {
		add(id+" goroutines", func(s record.Usage) (float64, bool) { p, ok := s.Nodes[id]; return float64(p.Goroutines), ok })
		add(id+" MiB", func(s record.Usage) (float64, bool) { p, ok := s.Nodes[id]; return float64(p.RSSBytes) / mib, ok })
	}
	return u
}

// growthPerHour returns the least-squares slope of the values after WarmUp. It returns NaN if there
// are fewer than three such values.
func growthPerHour(at []time.Duration, values []float64) float64 {
	var x, y []float64
	for i, v := range values {
		if at[i] >= WarmUp && !math.IsNaN(v) {
			x, y = append(x, at[i].Hours()), append(y, v)
		}
	}
	if len(x) < 3 {
		return math.NaN()
	}
	mx, my, sxx, sxy := mean(x), mean(y), 0.0, 0.0
	for i := range x {
		sxx += (x[i] - mx) * (x[i] - mx)
		sxy += (x[i] - mx) * (y[i] - my)
	}
	return sxy / sxx
}

func mean(v []float64) float64 {
	sum := 0.0
	for _, x := range v {
		sum += x
	}
	return sum / float64(len(v))
}

// Text renders the table as plain text.
func (u Usage) Text() string {
	var b strings.Builder
	t := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(t, "time\t")
	for _, c := range u.Columns {
		fmt.Fprint(t, strings.Replace(c.Name, heapColumn, "console heap MiB", 1)+"\t")
	}
	fmt.Fprintln(t)
	for i, at := range u.At {
		fmt.Fprintf(t, "%v\t", at.Round(time.Second))
		for _, c := range u.Columns {
			fmt.Fprint(t, formatValue(c.Values[i], "%.0f")+"\t")
		}
		fmt.Fprintln(t)
	}
	fmt.Fprint(t, "growth per hour\t")
	for _, c := range u.Columns {
		fmt.Fprint(t, formatValue(c.Growth, "%+.1f")+"\t")
	}
	fmt.Fprintln(t)
	t.Flush()
	fmt.Fprintf(&b, "\nGrowth is the linear trend of the values, excluding the first %v.\n", WarmUp)
	return b.String()
}

func formatValue(v float64, format string) string {
	if math.IsNaN(v) {
		return "-"
	}
	return fmt.Sprintf(format, v)
}

// MarshalJSON encodes each row as an object keyed by column name. Unknown values are null.
func (u Usage) MarshalJSON() ([]byte, error) {
	known := func(v float64) *float64 {
		if math.IsNaN(v) {
			return nil
		}
		return &v
	}
	type row struct {
		AtSeconds float64             `json:"at_seconds"`
		Values    map[string]*float64 `json:"values"`
	}
	out := struct {
		Rows   []row               `json:"rows"`
		Growth map[string]*float64 `json:"growth_per_hour"`
	}{Rows: []row{}, Growth: map[string]*float64{}}
	for i, at := range u.At {
		r := row{at.Seconds(), map[string]*float64{}}
		for _, c := range u.Columns {
			r.Values[c.Name] = known(c.Values[i])
		}
		out.Rows = append(out.Rows, r)
	}
	for _, c := range u.Columns {
		out.Growth[c.Name] = known(c.Growth)
	}
	return json.Marshal(out)
}
