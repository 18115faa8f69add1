package throughput_test

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"baton/cmd/batontest"
	"baton/demo/bench/throughput"
	"baton/node/client/clienttest"
)

// startBroker starts a fake STOMP broker and returns its URI.
func startBroker(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s, err := clienttest.New(clienttest.Config{Listener: ln}, nil)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return "stomp://" + s.Addr()
}

// This test is fast, so that it also runs on systems without /proc.
func TestRunAcceptsProcessIDs(t *testing.T) {
	r, err := throughput.Run(t.Context(), throughput.Config{
		Targets:   []throughput.Target{{Name: "a", URI: startBroker(t), PIDs: []int{os.Getpid()}}},
		Workloads: []string{"publish-sync-1", "consume-1"},
		For:       100 * time.Millisecond,
		Runs:      1,
		Backlog:   10,
	})
	require.NoError(t, err)
	require.Len(t, r.Rows, 2)
}

// hasEmptySample reports whether a broker has confirmed nothing during a measurement.
func hasEmptySample(rows []throughput.Row) bool {
	for _, row := range rows {
		for _, s := range row.Targets {
			lowest, _, _ := s.Rate()
			if lowest == 0 {
				return true
			}
		}
	}
	return false
}

func TestRunMeasuresWorkloads(t *testing.T) {
	batontest.Long(t, "runs every workload")
	uri := startBroker(t)
	cfg := throughput.Config{
		Targets: []throughput.Target{{Name: "a", URI: uri, PIDs: []int{os.Getpid()}}, {Name: "b", URI: uri}},
		For:     100 * time.Millisecond,
		Runs:    1,
		Backlog: 50,
	}
	cfg.Workloads = []string{"publish-sync-1", "publish-4x64", "consume-4", "both-sync-16-4"}
	r, err := throughput.Run(t.Context(), cfg)
	for err == nil && hasEmptySample(r.Rows) && cfg.For < 3*time.Second { // a busy machine can pause for a whole sample
		cfg.For *= 2
		r, err = throughput.Run(t.Context(), cfg)
	}
	require.NoError(t, err)
	spent := time.Duration(0)
	for _, row := range r.Rows {
		require.Len(t, row.Targets, 2)
		for _, s := range row.Targets {
			_, median, _ := s.Rate()
			require.Positive(t, median, "%s of %s", row.Workload, s.Name)
		}
		spent += row.Targets[0].Samples[0].PerMsg
	}
	_, err = os.Stat("/proc/self/stat")
	require.Equal(t, err == nil, spent > 0, "the CPU time is known if /proc exists")
	require.Regexp(t, `(?m)^consume-4 +1024 +b .* x \d`, r.Text())

	b, err := json.Marshal(r)
	require.NoError(t, err)
	var out struct {
		Workloads []struct {
			Brokers []struct {
				Median float64 `json:"median_per_second"`
			}
		}
	}
	require.NoError(t, json.Unmarshal(b, &out))
	require.Len(t, out.Workloads, len(r.Rows))
	require.Positive(t, out.Workloads[0].Brokers[1].Median)
}

func TestRunFailsOnUnreachableBroker(t *testing.T) {
	addr := batontest.ReserveAddress(t)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	_, err := throughput.Run(ctx, throughput.Config{
		Targets:   []throughput.Target{{Name: "gone", URI: addr}},
		Workloads: []string{"consume-1"},
		Runs:      1,
	})
	require.ErrorIs(t, err, context.DeadlineExceeded)
}

func TestConfigValidation(t *testing.T) {
	a := []throughput.Target{{Name: "a", URI: "127.0.0.1:1"}}
	for name, cfg := range map[string]throughput.Config{
		"no broker configured":       {},
		"unknown workload":           {Targets: a, Workloads: []string{"publish-sideways"}},
		"zero message size":          {Targets: a, Sizes: []int{0}},
		"duration below the minimum": {Targets: a, For: time.Microsecond},
		"negative number of runs":    {Targets: a, Runs: -1},
	} {
		t.Run(name, func(t *testing.T) { require.Error(t, cfg.Validate()) })
	}
}

func TestMedianRate(t *testing.T) {
	var s throughput.Series
	for _, run := range []struct{ rate, median float64 }{{400, 400}, {100, 250}, {200, 200}, {900, 300}} {
		s.Samples = append(s.Samples, throughput.Sample{Rate: run.rate})
		_, median, _ := s.Rate()
		require.Equal(t, run.median, median, "%d runs", len(s.Samples))
	}
}
