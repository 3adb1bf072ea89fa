// What was acknowledged, and what readers have seen. Each record has a number of its own at the start of its value.
package main

import (
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	numberDigits = 9
	keysEach     = 25
	mostFindings = 20
)

type partition struct {
	topic       string
	index       int32
	isCompacted bool
	// Until then, no record may be missing.
	wasCompacted bool
	// By offset. The first acknowledgement or reader of an offset says what is there, and all others must agree. 0: unknown.
	numbers []uint32
	// The offset after the last acknowledged record.
	end int64
}

type ledger struct {
	sync.Mutex
	topics     map[string][]*partition
	slow, fast []*partition
	// By number: the offset plus one.
	places []uint32
	// The numbers of the records that may be stored twice.
	repeatable map[uint32]bool
	findings   []string
}

func newLedger() *ledger {
	l := &ledger{topics: map[string][]*partition{}, places: []uint32{0}, repeatable: map[uint32]bool{}}
	add := func(topic string, count int, isCompacted bool) []*partition {
		for index := range count {
			l.topics[topic] = append(l.topics[topic], &partition{topic: topic, index: int32(index), isCompacted: isCompacted})
		}
		return l.topics[topic]
	}
	for index := range *slowTopics {
		isCompacted := index%3 == 2
		l.slow = append(l.slow, add(fmt.Sprintf("%s-%d", map[bool]string{false: "orders", true: "stock"}[isCompacted], index), partitionsEach, isCompacted)...)
	}
	l.fast = add(fastTopic, *fastPartitions, false)
	return l
}

func (l *ledger) all() []*partition { return slices.Concat(l.slow, l.fast) }

func (p *partition) String() string { return fmt.Sprintf("%s:%d", p.topic, p.index) }

func (l *ledger) newRecord(p *partition, body []byte) *kgo.Record {
	l.Lock()
	number := len(l.places)
	l.places = append(l.places, 0)
	l.Unlock()
	value := append(fmt.Appendf(make([]byte, 0, numberDigits+len(body)), "%0*d", numberDigits, number), body...)
	return &kgo.Record{Topic: p.topic, Partition: p.index, Key: fmt.Appendf(nil, "key-%d", keyOf(uint32(number))), Value: value}
}

// newProbe makes a record for each partition. A probe is not idempotent, so it stores a record again after a timeout. That is allowed
// only in `failed`, the partitions that a failed broker has led. A probe comes from outside the zones, so no relay is on its way.
func (l *ledger) newProbe(failed []string) (records []*kgo.Record) {
	for _, p := range l.all() {
		record := l.newRecord(p, nil)
		record.Headers = []kgo.RecordHeader{{Key: "us", Value: []byte("0")}}
		records = append(records, record)
		l.Lock()
		l.repeatable[numberOf(record)] = slices.Contains(failed, p.String())
		l.Unlock()
	}
	return records
}

func numberOf(record *kgo.Record) uint32 {
	return uint32(must(strconv.Atoi(string(record.Value[:numberDigits]))))
}

func keyOf(number uint32) uint32 { return number * 2654435761 >> 8 % keysEach }

// find needs the lock.
func (l *ledger) find(format string, arguments ...any) {
	if len(l.findings) < mostFindings {
		l.findings = append(l.findings, fmt.Sprintf(format, arguments...))
	}
}

// note needs the lock.
func (l *ledger) note(record *kgo.Record) *partition {
	p := l.topics[record.Topic][record.Partition]
	number := numberOf(record)
	for int64(len(p.numbers)) <= record.Offset {
		p.numbers = append(p.numbers, 0)
	}
	if known := p.numbers[record.Offset]; known != 0 && known != number {
		l.find("offset %d of %s had record %d, and now has %d", record.Offset, p, known, number)
	}
	if place := int64(l.places[number]); place != 0 && place != record.Offset+1 && !l.repeatable[number] {
		l.find("record %d is at offsets %d and %d of %s", number, place-1, record.Offset, p)
	}
	p.numbers[record.Offset], l.places[number] = number, uint32(record.Offset+1)
	return p
}

func (l *ledger) acknowledge(record *kgo.Record) {
	l.Lock()
	defer l.Unlock()
	p := l.note(record)
	p.end = max(p.end, record.Offset+1)
}

func (l *ledger) listEnds(partitions []*partition) map[*partition]int64 {
	l.Lock()
	defer l.Unlock()
	ends := map[*partition]int64{}
	for _, p := range partitions {
		ends[p] = p.end
	}
	return ends
}

// mayLack says whether log compaction may have removed the offsets [from, to). It needs the lock.
func (p *partition) mayLack(from, to int64) bool {
	isSuperseded := func(number uint32) bool {
		return slices.ContainsFunc(p.numbers[from:], func(later uint32) bool { return later != number && keyOf(later) == keyOf(number) })
	}
	for ; from < to; from++ {
		if !p.wasCompacted || !isSuperseded(p.numbers[from]) {
			return false
		}
	}
	return true
}
