// The latencies and errors of a period. A latency counts from the moment at which the application made the record.
package main

import (
	"slices"
	"sync"
	"time"
)

type figures struct {
	sync.Mutex
	since              time.Time
	acknowledged, read []time.Duration
	errors             []string
}

type latencies struct {
	Count int     `json:"count"`
	P50Ms float64 `json:"p50Ms"`
	P99Ms float64 `json:"p99Ms"`
	MaxMs float64 `json:"maxMs"`
}

func toMs(duration time.Duration) float64 { return float64(duration.Microseconds()) / 1000 }

func (f *figures) begin() {
	f.Lock()
	defer f.Unlock()
	f.since, f.acknowledged, f.read, f.errors = time.Now(), nil, nil, nil
}

// add leaves out records from before the period, and all before the first period.
func (f *figures) add(samples *[]time.Duration, made time.Time) {
	f.Lock()
	defer f.Unlock()
	if !f.since.IsZero() && made.After(f.since) {
		*samples = append(*samples, time.Since(made))
	}
}

func (f *figures) fail(who string, err error) {
	f.Lock()
	defer f.Unlock()
	if text := who + ": " + err.Error(); len(f.errors) < mostFindings && !slices.Contains(f.errors, text) {
		f.errors = append(f.errors, text)
	}
}

func (f *figures) report() any {
	f.Lock()
	defer f.Unlock()
	return map[string]any{"acknowledged": sum(f.acknowledged), "read": sum(f.read), "errors": append([]string{}, f.errors...)}
}

func sum(samples []time.Duration) latencies {
	count := len(samples)
	if count == 0 {
		return latencies{}
	}
	slices.Sort(samples)
	return latencies{count, toMs(samples[count/2]), toMs(samples[count*99/100]), toMs(samples[count-1])}
}
