// What the clients have seen in the current period.
package main

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type operation struct {
	times []time.Duration
	// Those who have succeeded.
	clients map[string]bool
}

// tally has the cases of each kind of event.
type tally map[string][]string

func (t tally) list() []string {
	lines := []string{}
	for kind, cases := range t {
		lines = append(lines, fmt.Sprintf("%s (%d times, first: %.200s)", kind, len(cases), cases[0]))
	}
	return lines
}

type figures struct {
	sync.Mutex
	handshakes, verified atomic.Int64
	operations           map[string]*operation
	requests             map[string]int
	errors               tally
	// Findings outlast the period.
	findings tally
}

func newFigures() *figures {
	f := &figures{findings: tally{}}
	f.begin()
	return f
}

func (f *figures) begin() {
	f.Lock()
	defer f.Unlock()
	f.operations, f.requests, f.errors = map[string]*operation{}, map[string]int{}, tally{}
	f.handshakes.Store(0)
}

func (f *figures) beginRollCall() {
	f.Lock()
	defer f.Unlock()
	for _, o := range f.operations {
		clear(o.clients)
	}
}

// hooks are those of one client.
type hooks struct {
	*figures
	client string
}

// franz-go also ends its session when a dead coordinator refuses its connections, and then joins again. That is only a failed poll.
func (f hooks) OnGroupManageError(err error) {
	if errors.Is(err, kerr.UnknownMemberID) {
		f.find("a group has lost its member", f.client)
	}
}

func (f hooks) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil {
		f.handshakes.Add(1)
	}
}

func (f hooks) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, request kgo.BrokerE2E) {
	f.Lock()
	f.requests[kmsg.NameForKey(key)]++
	f.Unlock()
	if api := kmsg.Key(key); request.Err() == nil && (api == kmsg.Heartbeat || api == kmsg.ConsumerGroupHeartbeat) {
		f.note("heartbeat", f.client, request.DurationE2E())
	}
}

func (f *figures) note(name, client string, took time.Duration) {
	f.Lock()
	defer f.Unlock()
	if f.operations[name] == nil {
		f.operations[name] = &operation{clients: map[string]bool{}}
	}
	f.operations[name].times = append(f.operations[name].times, took)
	f.operations[name].clients[client] = true
}

// measure returns whether the work has succeeded.
func (f *figures) measure(name, client string, work func() error) bool {
	began := time.Now()
	if err := work(); err != nil {
		f.fail(name, err)
		return false
	}
	f.note(name, client, time.Since(began))
	return true
}

func (f *figures) fail(name string, err error) {
	f.Lock()
	defer f.Unlock()
	f.errors[name] = append(f.errors[name], err.Error())
}

func (f *figures) find(kind, example string) {
	f.Lock()
	defer f.Unlock()
	f.findings[kind] = append(f.findings[kind], example)
}

func (f *figures) report() map[string]any {
	f.Lock()
	defer f.Unlock()
	operations := map[string]any{}
	for name, o := range f.operations {
		slices.Sort(o.times)
		at := func(percent int) int64 { return o.times[(len(o.times)-1)*percent/100].Milliseconds() }
		operations[name] = map[string]any{"count": len(o.times), "clients": len(o.clients), "p50Ms": at(50), "p99Ms": at(99), "maxMs": at(100)}
	}
	var usage syscall.Rusage
	must(&usage, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return map[string]any{"handshakes": f.handshakes.Load(), "requests": maps.Clone(f.requests), "verified": f.verified.Load(),
		"cpuMs": (usage.Utime.Nano() + usage.Stime.Nano()) / 1e6, "operations": operations, "errors": f.errors.list(), "findings": f.findings.list()}
}
