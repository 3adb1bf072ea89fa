// Idempotent producers in an open loop: each partition is due to be written every interval, or as often as the rate allows, whatever the servers do. Each partition belongs to one
// producer, which counts its records. How long a record waited since it was due is what a partition's pause looks like to its producer.
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// written is what the producer of a partition knows.
type written struct {
	sync.Mutex
	next         int64
	acknowledged runs
	failed       runs
	lastOffset   int64
	// Since the window began:
	longestWait time.Duration
	acceptedAt  time.Time
}

type producers struct {
	options options
	// Held while a client is replaced: its partitions wait.
	replacing  sync.RWMutex
	clients    []*kgo.Client
	partitions []*written
	// Records a second, by partition.
	rates  atomic.Pointer[[]float64]
	window window
	stop   chan struct{}
	done   sync.WaitGroup
}

// window is the time that figures are about: from its beginning, with a fault that is complete at `fault`.
type window struct {
	sync.Mutex
	began, fault time.Time
	errors       map[string]int
}

func startProducers(o options) (*producers, error) {
	p := &producers{options: o, stop: make(chan struct{})}
	for range o.partitions {
		p.partitions = append(p.partitions, &written{lastOffset: -1})
	}
	even := slices.Repeat([]float64{o.rate / float64(o.partitions) / float64(o.recordBytes)}, o.partitions)
	p.rates.Store(&even)
	p.begin()
	for n := range o.producers {
		client, err := openProducer(o.forClient(n))
		if err != nil {
			return nil, err
		}
		p.clients = append(p.clients, client)
	}
	p.done.Add(1)
	go p.run()
	return p, nil
}

// openProducer takes each record's partition from the record, unless `partitioning` is given.
func openProducer(o options, partitioning ...kgo.Opt) (*kgo.Client, error) {
	if len(partitioning) == 0 {
		partitioning = []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	}
	settings := append(o.clientOptions(), partitioning...)
	if o.meter != nil {
		settings = append(settings, kgo.WithHooks(o.meter), kgo.ProducerBatchMaxBytes(64<<10))
	}
	return kgo.NewClient(append(settings,
		kgo.WithHooks(&epochWatcher{}),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(2*time.Millisecond),
		kgo.MaxBufferedRecords(1<<30),
		kgo.ProduceRequestTimeout(o.patience()),
		kgo.RecordDeliveryTimeout(2*time.Minute),
	)...)
}

// replace closes each client when all that it took is settled, and opens its successor.
func (p *producers) replace(ctx context.Context, o options) error {
	p.replacing.Lock()
	defer p.replacing.Unlock()
	for i, client := range p.clients {
		if err := client.Flush(ctx); err != nil {
			return err
		}
		client.Close()
		successor, err := openProducer(o.forClient(i))
		if err != nil {
			return err
		}
		p.clients[i] = successor
	}
	return nil
}

// setRates takes the records a second of all partitions, separated by commas.
func (p *producers) setRates(list string) error {
	var rates []float64
	for _, text := range strings.Split(list, ",") {
		rate, err := strconv.ParseFloat(text, 64)
		if err != nil || !(rate >= 0) || math.IsInf(rate, 0) {
			return fmt.Errorf("%q is no rate", text)
		}
		rates = append(rates, rate)
	}
	if len(rates) != p.options.partitions {
		return fmt.Errorf("%d rates for %d partitions", len(rates), p.options.partitions)
	}
	p.rates.Store(&rates)
	return nil
}

// run writes a share of the partitions in each step of the interval.
func (p *producers) run() {
	defer p.done.Done()
	o, steps := p.options, p.options.steps
	// Values are parts of random bytes, shared by all records: nothing compresses, and a long outage costs little memory.
	filler := make([]byte, 1<<20+o.recordBytes)
	random := rand.New(rand.NewSource(o.seed))
	random.Read(filler)
	owed := make([]float64, o.partitions)
	// Partitions that skip intervals must not all skip the same ones.
	for partition := range owed {
		owed[partition] = random.Float64()
	}
	due := time.Now()
	for step := 0; ; step++ {
		select {
		case <-p.stop:
			return
		case <-time.After(time.Until(due)):
		}
		rates := *p.rates.Load()
		for partition := step % steps; partition < o.partitions; partition += steps {
			for owed[partition] += rates[partition] * o.interval.Seconds(); owed[partition] >= 1; owed[partition]-- {
				start := random.Intn(1 << 20)
				p.write(int32(partition), filler[start:start+o.recordBytes], due)
			}
		}
		due = due.Add(o.interval / time.Duration(steps))
	}
}

func (p *producers) write(partition int32, value []byte, due time.Time) {
	state := p.partitions[partition]
	state.Lock()
	counter := state.next
	state.next++
	state.Unlock()
	record := &kgo.Record{Topic: p.options.topic, Partition: partition, Key: encodeKey(partition, counter), Value: value, Timestamp: due}
	p.replacing.RLock()
	defer p.replacing.RUnlock()
	writer := int(partition)
	if len(p.options.writers) > 0 {
		writer = p.options.writers[partition]
	}
	p.clients[writer%len(p.clients)].Produce(context.Background(), record, p.settled)
}

func (p *producers) settled(record *kgo.Record, err error) {
	now := time.Now()
	_, counter := decodeKey(record.Key)
	state := p.partitions[record.Partition]
	clientErrors.note("producer", err)
	p.window.Lock()
	began, fault := p.window.began, p.window.fault
	if err != nil {
		p.window.errors[err.Error()]++
	}
	p.window.Unlock()
	state.Lock()
	defer state.Unlock()
	if err != nil {
		state.failed.add(counter, -1)
		return
	}
	if p.options.meter != nil {
		p.options.meter.acknowledged.add(record, now)
	}
	// A repeated batch that the server no longer remembers is acknowledged without its offset.
	offset := record.Offset
	if offset <= state.lastOffset {
		offset = -1
	} else {
		state.lastOffset = offset
	}
	state.acknowledged.add(counter, offset)
	from := record.Timestamp
	if from.Before(began) {
		from = began
	}
	state.longestWait = max(state.longestWait, now.Sub(from))
	if !fault.IsZero() && record.Timestamp.After(fault) && state.acceptedAt.IsZero() {
		state.acceptedAt = now
	}
}

// begin starts a window: what was measured before counts no more.
func (p *producers) begin() {
	p.window.Lock()
	p.window.began, p.window.fault, p.window.errors = time.Now(), time.Time{}, map[string]int{}
	p.window.Unlock()
	for _, state := range p.partitions {
		state.Lock()
		state.longestWait, state.acceptedAt = 0, time.Time{}
		state.Unlock()
	}
}

// markFault says that the fault is complete: a partition accepts writes again when a record that was due later is acknowledged.
func (p *producers) markFault() {
	p.window.Lock()
	p.window.fault = time.Now()
	p.window.Unlock()
}

// acknowledgedEnd is the offset behind the last record of a partition that was acknowledged with its offset.
func (p *producers) acknowledgedEnd(partition int32) int64 {
	state := p.partitions[partition]
	state.Lock()
	defer state.Unlock()
	return state.lastOffset + 1
}

// finish stops the load and waits until every record is acknowledged or has failed.
func (p *producers) finish(ctx context.Context) error {
	close(p.stop)
	p.done.Wait()
	for _, client := range p.clients {
		if err := client.Flush(ctx); err != nil {
			return err
		}
		client.Close()
	}
	return nil
}

// A record's key says which record it is; the value is filler.
func encodeKey(partition int32, counter int64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(make([]byte, 0, 12), uint32(partition)), uint64(counter))
}

func decodeKey(key []byte) (partition int32, counter int64) {
	return int32(binary.BigEndian.Uint32(key)), int64(binary.BigEndian.Uint64(key[4:]))
}
