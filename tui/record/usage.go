package record

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"baton/node/admin/adminapi"
	"baton/tui/component"
	"baton/tui/data"
)

// Usage is the resource usage of the console and the nodes at one point in a recording.
type Usage struct {
	At      time.Duration // offset from the first frame
	Console data.ConsoleUsage
	Nodes   map[string]adminapi.Process // responsive nodes, by ID
}

// Usage samples the resource usage in the recording at the given interval.
func (r *Recording) Usage(every time.Duration) ([]Usage, error) {
	var out []Usage
	parts := map[string]json.RawMessage{}
	next := time.Duration(0)
	applied := 0 // number of frames that are merged into parts
	for i, f := range r.frames {
		if f.key {
			applied = i
		}
		if r.Time(i) < next {
			continue
		}
		for ; applied <= i; applied++ {
			if _, err := r.applyFrame(applied, parts); err != nil {
				return nil, fmt.Errorf("%w: frame %d: %w", ErrFormat, applied, err)
			}
		}
		u, err := decodeUsage(parts)
		if err != nil {
			return nil, fmt.Errorf("%w: frame %d: %w", ErrFormat, i, err)
		}
		u.At = r.Time(i)
		out = append(out, u)
		next = u.At - u.At%every + every
	}
	return out, nil
}

func decodeUsage(parts map[string]json.RawMessage) (Usage, error) {
	u := Usage{Nodes: map[string]adminapi.Process{}}
	for name, raw := range parts {
		id, isNode := strings.CutPrefix(name, "node/")
		switch {
		case name == "self":
			if err := json.Unmarshal(raw, &u.Console); err != nil {
				return u, err
			}
		case isNode:
			var n struct {
				Fresh  data.Freshness
				Status struct{ Process adminapi.Process }
			}
			if err := json.Unmarshal(raw, &n); err != nil {
				return u, err
			}
			if n.Fresh == data.Fresh {
				u.Nodes[component.Clean(id)] = n.Status.Process
			}
		}
	}
	return u, nil
}
