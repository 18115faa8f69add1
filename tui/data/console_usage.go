package data

import (
	"runtime"
	"runtime/metrics"
	"time"
)

// ConsoleUsage is the resource usage of the console process. In a demo, that process also runs the
// load generator and the network proxies.
type ConsoleUsage struct {
	Goroutines int
	HeapBytes  uint64 // heap objects, including garbage not yet collected
	TotalBytes uint64 // memory obtained from the OS and not released
}

// usageInterval is the sampling interval for ConsoleUsage.
const usageInterval = 5 * time.Second

// consoleUsage returns the cached resource usage, and refreshes it every usageInterval.
func (s *Source) consoleUsage(now time.Time) ConsoleUsage {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.usageAt.IsZero() || now.Sub(s.mu.usageAt) >= usageInterval {
		s.mu.usage, s.mu.usageAt = readUsage(), now
	}
	return s.mu.usage
}

// readUsage reads the Go runtime metrics. It does not stop the world.
func readUsage() ConsoleUsage {
	sample := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(sample)
	value := func(i int) uint64 {
		if sample[i].Value.Kind() != metrics.KindUint64 {
			return 0
		}
		return sample[i].Value.Uint64()
	}
	return ConsoleUsage{Goroutines: runtime.NumGoroutine(), HeapBytes: value(0), TotalBytes: value(1) - min(value(1), value(2))}
}
