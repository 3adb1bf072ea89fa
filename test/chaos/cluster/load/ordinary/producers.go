// Twenty idempotent producers. Each slow partition gets a record every ten seconds from any of them. They take turns at the fast topic.
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	producerCount = 20
	slowInterval  = 10 * time.Second
	slowBytes     = 300
	fastBytes     = 1000
	tick          = 10 * time.Millisecond
)

type producers struct {
	load    *load
	clients []*kgo.Client
	random  *rand.Rand
	// The order in which the slow partitions get their records, and the position in it.
	order   []int
	next    int
	stop    context.CancelFunc
	running sync.WaitGroup
	waiting atomic.Int64
}

func newProducers(l *load) *producers {
	p := &producers{load: l, random: rand.New(rand.NewPCG(1, 1)), stop: func() {}}
	p.order = p.random.Perm(len(l.ledger.slow))
	for nth := range producerCount {
		p.clients = append(p.clients, l.network.connect(nth, "shop"))
	}
	return p
}

// makeBody makes JSON that shrinks about four times, with zstd and in large blocks.
func (p *producers) makeBody(bytes int) []byte {
	pick := func(words ...string) string { return words[p.random.IntN(len(words))] }
	body := fmt.Appendf(make([]byte, 0, bytes+120), `{"id":"%012x","state":"%s","customer":"customer-%d","items":[`,
		p.random.Int64N(1<<48), pick("created", "paid", "packed", "shipped"), p.random.IntN(100_000))
	for len(body) < bytes {
		body = fmt.Appendf(body, `{"article":"article-%d","count":%d,"warehouse":"%s","cents":%d,"currency":"EUR"},`,
			p.random.IntN(3000), 1+p.random.IntN(4), pick("north", "south", "east"), 50*p.random.IntN(200))
	}
	return body[:bytes-numberDigits]
}

func (p *producers) send(client *kgo.Client, to *partition, body []byte) {
	l, record, made := p.load, p.load.ledger.newRecord(to, body), time.Now()
	// A record's own timestamp has only milliseconds.
	record.Headers = []kgo.RecordHeader{{Key: "us", Value: fmt.Append(nil, made.UnixMicro())}}
	p.waiting.Add(1)
	client.Produce(background, record, func(record *kgo.Record, err error) {
		defer p.waiting.Add(-1)
		if err != nil {
			l.figures.fail("producer", err)
			return
		}
		l.figures.add(&l.figures.acknowledged, made)
		l.ledger.acknowledge(record)
	})
}

func (p *producers) setPace(ctx context.Context, slow, fast float64) error {
	p.stop()
	p.running.Wait()
	if waitUntil(ctx, func() bool { return p.waiting.Load() == 0 }) != nil {
		return fmt.Errorf("%d records are still not acknowledged", p.waiting.Load())
	}
	var working context.Context
	working, p.stop = context.WithCancel(background)
	p.running.Go(func() { p.produce(working, slow, fast) })
	return nil
}

// produce makes up for a late tick, so that the rates hold on a busy machine.
func (p *producers) produce(working context.Context, slow, fast float64) {
	ledger, began := p.load.ledger, time.Now()
	bodies := make([][]byte, 8192)
	for at := range bodies {
		bodies[at] = p.makeBody(fastBytes)
	}
	ticks := time.NewTicker(tick)
	defer ticks.Stop()
	for turn, slowSent, fastSent := 0, 0, 0; working.Err() == nil; turn++ {
		seconds := time.Since(began).Seconds()
		for ; slowSent < int(seconds*slow*float64(len(ledger.slow))/slowInterval.Seconds()); slowSent++ {
			p.next = (p.next + 1) % len(p.order)
			p.send(p.clients[p.random.IntN(producerCount)], ledger.slow[p.order[p.next]], p.makeBody(slowBytes))
		}
		for ; fastSent < int(seconds*fast**fastRate/fastBytes) && working.Err() == nil; fastSent++ {
			p.send(p.clients[turn%producerCount], ledger.fast[p.random.IntN(len(ledger.fast))], bodies[p.random.IntN(len(bodies))])
		}
		<-ticks.C
	}
}
