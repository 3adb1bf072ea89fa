// The groups that follow all topics, and the readers that begin at the start. Each checks every record against the ledger.
package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A reader is a group, or a single client. The ledger's lock protects it.
type reader struct {
	name      string
	positions map[*partition]int64
	// Of the keys and values.
	bytes, count int
}

func (l *load) read(r *reader, client *kgo.Client) {
	for {
		fetches := client.PollFetches(background)
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachError(func(_ string, _ int32, err error) { l.figures.fail(r.name, err) })
		l.ledger.Lock()
		fetches.EachRecord(func(record *kgo.Record) {
			p := l.ledger.note(record)
			if position := r.positions[p]; !p.mayLack(position, record.Offset) {
				l.ledger.find("%s has skipped offsets %d to %d of %s", r.name, position, record.Offset-1, p)
			}
			// A member that takes a partition over repeats what the former one had not committed.
			if record.Offset >= r.positions[p] {
				r.positions[p], r.bytes, r.count = record.Offset+1, r.bytes+len(record.Key)+len(record.Value), r.count+1
				l.figures.add(&l.figures.read, time.UnixMicro(must(strconv.ParseInt(string(record.Headers[0].Value), 10, 64))))
			}
		})
		l.ledger.Unlock()
	}
}

func (l *load) waitRead(ctx context.Context, r *reader, ends map[*partition]int64) error {
	left := maps.Clone(ends)
	err := waitUntil(ctx, func() bool {
		l.ledger.Lock()
		defer l.ledger.Unlock()
		maps.DeleteFunc(left, func(p *partition, end int64) bool { return r.positions[p] >= end })
		return len(left) == 0
	})
	if err != nil {
		return fmt.Errorf("%s has not read %d partitions to their ends", r.name, len(left))
	}
	return nil
}

// follow gives each group a member in each zone, unless it has them. The second group has the protocol of KIP-848.
//
// It returns when every member has partitions. With that protocol, franz-go looks for a lost coordinator's successor only when a commit
// fails, and a member without partitions never commits.
func (l *load) follow(ctx context.Context) error {
	if len(l.groups) > 0 {
		return nil
	}
	ends, topics := l.ledger.listEnds(l.ledger.all()), slices.Collect(maps.Keys(l.ledger.topics))
	var assigned sync.WaitGroup
	defer assigned.Wait()
	for index, name := range []string{"billing", "search", "audit"} {
		if err := l.commit(ctx, name, ends); err != nil {
			return err
		}
		group := &reader{name: name, positions: maps.Clone(ends)}
		l.groups = append(l.groups, group)
		options := []kgo.Opt{kgo.ConsumerGroup(name), kgo.ConsumeTopics(topics...)}
		if index == 1 {
			options = append(options, kgo.ServerSideBalancer())
		}
		for nth := range 3 {
			assigned.Add(1)
			done := sync.OnceFunc(assigned.Done)
			note := kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
				if len(partitions) > 0 {
					done()
				}
			})
			go l.read(group, l.network.connect(nth, name, append(slices.Clip(options), note)...))
		}
	}
	return nil
}

func (l *load) commit(ctx context.Context, group string, offsets map[*partition]int64) error {
	client := l.network.connect(noZone, "operator")
	defer client.Close()
	listed, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return err
	}
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group = group
	for _, topic := range listed.Topics {
		committed := kmsg.OffsetCommitRequestTopic{Topic: *topic.Topic, TopicID: topic.TopicID}
		for _, p := range l.ledger.topics[*topic.Topic] {
			committed.Partitions = append(committed.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p.index, Offset: offsets[p], LeaderEpoch: -1})
		}
		if len(committed.Partitions) > 0 {
			request.Topics = append(request.Topics, committed)
		}
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, topic := range response.Topics {
		for _, each := range topic.Partitions {
			if err := kerr.ErrorForCode(each.ErrorCode); err != nil {
				return fmt.Errorf("the offsets of %s: %w", group, err)
			}
		}
	}
	return nil
}

// probe answers when the last partition has taken a record, and when the last group has read all of those.
func (l *load) probe(ctx context.Context, failed []string) (any, error) {
	began, client := time.Now(), l.network.connect(noZone, "probe", kgo.DisableIdempotentWrite(), kgo.RecordRetries(1<<30))
	defer client.Close()
	ends := map[*partition]int64{}
	for _, result := range client.ProduceSync(ctx, l.ledger.newProbe(failed)...) {
		if result.Err != nil {
			return nil, fmt.Errorf("%s:%d has taken no record: %w", result.Record.Topic, result.Record.Partition, result.Err)
		}
		l.ledger.acknowledge(result.Record)
		ends[l.ledger.topics[result.Record.Topic][result.Record.Partition]] = result.Record.Offset + 1
	}
	taken := time.Since(began)
	for _, group := range l.groups {
		if err := l.waitRead(ctx, group, ends); err != nil {
			return nil, err
		}
	}
	return map[string]float64{"takenMs": toMs(taken), "readMs": toMs(time.Since(began))}, nil
}

func (l *load) replay(ctx context.Context) (any, error) {
	name, topics := fmt.Sprint("replay-", time.Now().UnixMilli()), slices.Collect(maps.Keys(l.ledger.topics))
	topics = slices.DeleteFunc(topics, func(topic string) bool { return topic == fastTopic })
	client := l.network.connect(0, name, kgo.ConsumerGroup(name), kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	r := &reader{name: name, positions: map[*partition]int64{}}
	go l.read(r, client)
	// If the time runs out, the answer says how far it got.
	err := l.waitRead(ctx, r, l.ledger.listEnds(l.ledger.slow))
	l.ledger.Lock()
	defer l.ledger.Unlock()
	return map[string]any{"records": r.count, "bytes": r.bytes, "isWhole": err == nil}, nil
}

// verify reads everything that was ever acknowledged, and waits for the groups too.
func (l *load) verify(ctx context.Context) (any, error) {
	client := l.network.connect(noZone, "verify", kgo.ConsumeTopics(slices.Collect(maps.Keys(l.ledger.topics))...),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	r := &reader{name: "the last reader", positions: map[*partition]int64{}}
	go l.read(r, client)
	return l.settle(ctx, append([]*reader{r}, l.groups...))
}

// settle counts the records of the first reader.
func (l *load) settle(ctx context.Context, readers []*reader) (any, error) {
	ends := l.ledger.listEnds(l.ledger.all())
	for _, each := range readers {
		if err := l.waitRead(ctx, each, ends); err != nil {
			return nil, err
		}
	}
	l.ledger.Lock()
	defer l.ledger.Unlock()
	return map[string]any{"records": readers[0].count, "findings": append([]string{}, l.ledger.findings...)}, nil
}
