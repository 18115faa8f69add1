package runreport

import (
	"fmt"
	"strings"
	"time"

	"baton/node/adminapi/failover"
	"baton/node/pkg/textfmt"
)

// Outage is the form of a [failover.Outage] in a report.
type Outage struct {
	At           time.Time         `json:"at"`
	DurationMS   *float64          `json:"duration_ms,omitempty"` // up to the end of the report if Ongoing; nil if unknown
	Accuracy     failover.Accuracy `json:"accuracy"`              // exact, about or at_least
	Ongoing      bool              `json:"ongoing,omitempty"`
	Cause        string            `json:"cause"`
	LeaderBefore string            `json:"leader_before,omitempty"`
	LeaderAfter  string            `json:"leader_after,omitempty"`
	EpochBefore  uint64            `json:"epoch_before,omitempty"`
	Epoch        uint64            `json:"epoch,omitempty"`
	Recovery     string            `json:"forced_recovery,omitempty"` // see [failover.Outage]
	Summary      string            `json:"summary"`                   // human-readable cause, duration and change of leader
}

// NewOutages converts the outages of a report that ends at the given time. The result is never nil.
func NewOutages(outages []failover.Outage, end time.Time) []Outage {
	list := []Outage{}
	for _, o := range outages {
		converted := Outage{
			At:           o.Start,
			Accuracy:     o.Accuracy,
			Ongoing:      o.Ongoing,
			Cause:        o.Cause,
			LeaderBefore: o.LeaderBefore,
			LeaderAfter:  o.LeaderAfter,
			EpochBefore:  o.EpochBefore,
			Epoch:        o.Epoch,
			Recovery:     o.Recovery,
			Summary:      o.Cause + ": " + o.Label(end),
		}
		if !o.DurationUnknown() {
			converted.DurationMS = new(textfmt.Millis(o.Elapsed(end)))
		}
		if !o.Ongoing {
			converted.Summary += ", leader " + o.LeaderChange("to")
		}
		if o.Details != "" {
			converted.Summary += " (" + o.Details + ")"
		}
		if o.Recovery != "" {
			converted.Summary += ", ended by a " + o.Recovery
		}
		list = append(list, converted)
	}
	return list
}

// OutagesText renders the outages as plain text, after an empty line and a heading. It returns "" if there are none.
func OutagesText(outages []Outage) string {
	if len(outages) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("\nOutages\n")
	for _, o := range outages {
		fmt.Fprintf(&b, "  %s  %s\n", o.At.Format(time.DateTime), o.Summary)
	}
	return b.String()
}

// writeOutagesMarkdown writes the table of outages, if there are any.
func (r Report) writeOutagesMarkdown(b *strings.Builder) {
	if len(r.Outages) == 0 {
		return
	}
	b.WriteString("\n## Outages\n\n| start | outage |\n|---|---|\n")
	for _, o := range r.Outages {
		fmt.Fprintf(b, "| %s | %s |\n", o.At.Format(time.DateTime), escapeMarkdown(o.Summary))
	}
}
