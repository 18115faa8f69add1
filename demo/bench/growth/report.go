package growth

import (
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
)

// Report holds the results of [Run].
type Report struct {
	Rows []Row `json:"workloads"`
}

// Row holds the results of one workload.
type Row struct {
	Workload  string   `json:"workload"`
	Operation string   `json:"operation"` // the operation whose cost is reported
	Unit      string   `json:"unit"`      // unit of the costs: cpu_us, elapsed_us or written_bytes
	State     string   `json:"state"`     // what the sizes count
	Small     int      `json:"small_size"`
	Large     int      `json:"large_size"`
	Results   []Result `json:"brokers"`
}

// Result holds one broker's cost per operation at both sizes. A value that was not measured is 0.
type Result struct {
	Broker string  `json:"name"`
	Small  float64 `json:"small_cost,omitempty"`
	Large  float64 `json:"large_cost,omitempty"`
	Ratio  float64 `json:"ratio,omitempty"` // Large divided by Small
	Error  string  `json:"error,omitempty"`
}

// Err returns an error if a workload failed.
func (r Report) Err() error {
	var errs []error
	for _, row := range r.Rows {
		for _, x := range row.Results {
			if x.Error != "" {
				errs = append(errs, fmt.Errorf("%s failed on %s %s", row.Workload, x.Broker, x.Error))
			}
		}
	}
	return errors.Join(errs...)
}

// Text formats the report as a table.
func (r Report) Text() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "workload\tsizes\tbroker\tsmall\tlarge\tratio")
	for _, row := range r.Rows {
		for _, x := range row.Results {
			ratio := "failed"
			if x.Error == "" {
				ratio = fmt.Sprintf("%.1f", x.Ratio)
			}
			fmt.Fprintf(w, "%s\t%d, %d\t%s\t%s\t%s\t%s\n", row.Workload, row.Small, row.Large, x.Broker,
				formatCost(x.Small, row.Unit), formatCost(x.Large, row.Unit), ratio)
		}
	}
	w.Flush() // writing to a strings.Builder cannot fail
	b.WriteString("\n")
	for _, row := range r.Rows {
		fmt.Fprintf(&b, "%s: %s per %s, by %s\n", row.Workload, unitNames[row.Unit], row.Operation, row.State)
	}
	return b.String()
}

var unitNames = map[string]string{"cpu_us": "CPU time", "elapsed_us": "elapsed time", "written_bytes": "bytes written"}

func formatCost(cost float64, unit string) string {
	switch {
	case cost == 0:
		return "-"
	case unit == bytesWritten.unit:
		return fmt.Sprintf("%.1f KiB", cost/1024)
	case cost >= 1000:
		return fmt.Sprintf("%.1f ms", cost/1000)
	}
	return fmt.Sprintf("%.1f µs", cost)
}
