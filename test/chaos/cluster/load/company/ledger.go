// What was written to each topic and what was read, and the comparison of both at the end.
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type outcome int

const (
	unknown outcome = iota
	acknowledged
	aborted
)

// The last reader gives up when it has received nothing for so long.
const patience = time.Minute

type entry struct {
	outcome outcome
	offset  int64
	// The member of the group must receive it, and has received it.
	isFollowed, isDelivered bool
	// Where the last reader has found it.
	storedAt []int64
}

// ledger belongs to one topic. The value of a record begins with the index of its entry.
type ledger struct {
	sync.Mutex
	group      string
	isFollowed bool
	entries    []entry
	committed  int64
}

func (l *ledger) add(topic string, first outcome) *kgo.Record {
	l.Lock()
	defer l.Unlock()
	value := make([]byte, 200)
	binary.BigEndian.PutUint32(value, uint32(len(l.entries)))
	l.entries = append(l.entries, entry{outcome: first, isFollowed: l.isFollowed})
	return &kgo.Record{Topic: topic, Value: value}
}

func (l *ledger) change(record *kgo.Record, change func(*entry)) {
	l.Lock()
	defer l.Unlock()
	change(&l.entries[binary.BigEndian.Uint32(record.Value)])
}

func (l *ledger) settle(record *kgo.Record, result outcome) {
	l.change(record, func(e *entry) { e.outcome, e.offset = result, record.Offset })
}

func (l *ledger) deliver(record *kgo.Record) {
	l.change(record, func(e *entry) { e.isDelivered = true })
}

func (l *ledger) commit(offset int64) {
	l.Lock()
	defer l.Unlock()
	l.committed = offset
}

func (l *ledger) copy() ([]entry, int64) {
	l.Lock()
	defer l.Unlock()
	return slices.Clone(l.entries), l.committed
}

func (e entry) isAwaited() bool {
	return e.outcome == acknowledged && (e.isFollowed && !e.isDelivered || len(e.storedAt) == 0)
}

func (e entry) describeFault() string {
	switch {
	case len(e.storedAt) > 1:
		return "a record is stored twice"
	case e.outcome == aborted && (e.isDelivered || len(e.storedAt) > 0):
		return "an aborted record was read"
	case e.outcome == acknowledged && !slices.Contains(e.storedAt, e.offset):
		return "an acknowledged record is lost"
	case e.outcome == acknowledged && e.isFollowed && !e.isDelivered:
		return "a group has skipped a record"
	}
	return ""
}

func (c *company) verify() {
	c.stopWorking()
	c.workers.Wait()
	reader := c.connect("last-reader", kgo.ConsumeTopics(c.topics...))
	defer reader.Close()
	c.readEverything(reader)
	committed := map[string]int64{}
	for topic, ledger := range c.ledgers {
		var entries []entry
		entries, committed[topic] = ledger.copy()
		for index, entry := range entries {
			if fault := entry.describeFault(); fault != "" {
				c.figures.find(fault, fmt.Sprintf("record %d of %s", index, topic))
			} else if entry.outcome == acknowledged {
				c.figures.verified.Add(1)
			}
		}
	}
	stored := map[string]int64{}
	for _, group := range must(c.fetchOffsets().RequestWith(background, reader)).Groups {
		for _, topic := range group.Topics {
			stored[topic.Topic] = topic.Partitions[0].Offset
		}
	}
	for topic, offset := range committed {
		if stored[topic] < offset {
			c.figures.find("a committed offset is lost", topic)
		}
	}
}

func (c *company) readEverything(reader *kgo.Client) {
	isAwaited := func(topic string) bool {
		entries, _ := c.ledgers[topic].copy()
		return slices.ContainsFunc(entries, entry.isAwaited)
	}
	for lastNews := time.Now(); time.Since(lastNews) < patience && slices.ContainsFunc(c.topics, isAwaited); {
		poll, cancel := context.WithTimeout(background, time.Second)
		reader.PollFetches(poll).EachRecord(func(record *kgo.Record) {
			lastNews = time.Now()
			c.ledgers[record.Topic].change(record, func(e *entry) { e.storedAt = append(e.storedAt, record.Offset) })
		})
		cancel()
	}
}
