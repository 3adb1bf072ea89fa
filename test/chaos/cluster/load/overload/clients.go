// Producers whose records begin with the producer's number and a count, and the consumers.
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"log"
	mathrand "math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const usualPartitions = 6

var (
	// By topic, if it has another number than the usual one. They are set before any client starts.
	partitionCounts = map[string]int32{}
	producerCount   atomic.Uint64
	// By topic. Under `lock`.
	acknowledged = map[string][]uint64{}
	noise        = make([]byte, 32<<20)
)

func init() { rand.Read(noise) }

type throttles string

func (name throttles) OnBrokerThrottle(kgo.BrokerMetadata, time.Duration, bool) {
	note(string(name), func(f *figures) { f.Throttled++ })
}

func (name throttles) OnProduceBatchWritten(kgo.BrokerMetadata, string, int32, kgo.ProduceBatchMetrics) {
	note(string(name), func(f *figures) { f.Batches++ })
}

// The buffer holds two seconds of the rate.
func produce(ctx context.Context, topic string, bytesPerSecond float64, recordBytes int) {
	client := connect(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.BrokerMaxWriteBytes(1<<20), kgo.WithHooks(throttles(topic)))
	defer client.Close()
	var buffered atomic.Int64
	id, began, limit := producerCount.Add(1)<<40, time.Now(), int64(max(2*bytesPerSecond, 1<<20))
	ticks := time.NewTicker(10 * time.Millisecond)
	defer ticks.Stop()
	for offered := 0.0; ctx.Err() == nil; <-ticks.C {
		for ; offered < time.Since(began).Seconds()*bytesPerSecond; offered += float64(recordBytes) {
			if buffered.Load() >= limit {
				continue
			}
			id++
			at, key, sent := mathrand.IntN(len(noise)-recordBytes), id, time.Now()
			buffered.Add(int64(recordBytes))
			record := &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, key), Value: noise[at : at+recordBytes]}
			client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
				buffered.Add(-int64(recordBytes))
				note(topic, func(f *figures) {
					if err == nil {
						f.Bytes += recordBytes
						f.Records++
						f.latencies = append(f.latencies, time.Since(sent).Seconds()*1000)
						acknowledged[topic] = append(acknowledged[topic], key)
					} else if !errors.Is(err, kgo.ErrClientClosed) {
						f.noteError(err)
					}
				})
			})
		}
	}
}

// Returns when a new producer has written one record to each partition. It retries every 100 ms.
func probe(topic string) {
	const pause = 100 * time.Millisecond
	client := connect(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(pause),
		kgo.MetadataMaxAge(5*pause), kgo.RetryBackoffFn(func(int) time.Duration { return pause }), kgo.UnknownTopicRetries(-1))
	defer client.Close()
	id, records := producerCount.Add(1)<<40, []*kgo.Record{}
	for partition := range cmp.Or(partitionCounts[topic], usualPartitions) {
		records = append(records, &kgo.Record{Partition: partition, Key: binary.BigEndian.AppendUint64(nil, id+uint64(partition))})
	}
	if err := client.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
		log.Fatal(err)
	}
	lock.Lock()
	defer lock.Unlock()
	for _, record := range records {
		acknowledged[topic] = append(acknowledged[topic], binary.BigEndian.Uint64(record.Key))
	}
}

func follow(ctx context.Context, topic string) {
	count := func(context.Context, *kgo.Client, map[string][]int32) { assignments.Add(1) }
	client := connect(kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic), kgo.SessionTimeout(10*time.Second), kgo.OnPartitionsAssigned(count))
	consume(ctx, client, "group", func(*kgo.Record) bool { return true })
}

func readAgain(ctx context.Context, topic string) {
	for ctx.Err() == nil {
		readAll(ctx, topic, func(*kgo.Record) {})
	}
}

func consume(ctx context.Context, client *kgo.Client, name string, take func(*kgo.Record) bool) {
	defer client.Close()
	for goesOn := true; goesOn && ctx.Err() == nil; {
		bytes, fetches := 0, client.PollFetches(ctx)
		fetches.EachRecord(func(record *kgo.Record) {
			bytes += len(record.Value)
			goesOn = take(record)
		})
		note(name, func(f *figures) {
			f.Bytes += bytes
			f.Records += fetches.NumRecords()
			if ctx.Err() == nil {
				fetches.EachError(func(_ string, _ int32, err error) { f.noteError(err) })
			}
		})
	}
}

// By partition, without the empty ones.
func readEnds(ctx context.Context, client *kgo.Client, topic string) (map[int32]int64, error) {
	asked := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for partition := range cmp.Or(partitionCounts[topic], usualPartitions) {
		asked.Partitions = append(asked.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: -1})
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID, request.Topics = -1, []kmsg.ListOffsetsRequestTopic{asked}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	ends := map[int32]int64{}
	for _, part := range response.Topics {
		for _, end := range part.Partitions {
			if end.Offset > 0 {
				ends[end.Partition] = end.Offset
			}
		}
	}
	return ends, nil
}

// Up to the ends that the topic has now.
func readAll(ctx context.Context, topic string, take func(*kgo.Record)) {
	client := connect(kgo.ConsumeTopics(topic), kgo.FetchMaxBytes(8<<20))
	left, err := readEnds(ctx, client, topic)
	if err != nil || len(left) == 0 {
		client.Close()
		return
	}
	consume(ctx, client, "reader", func(record *kgo.Record) bool {
		take(record)
		if record.Offset+1 >= left[record.Partition] {
			delete(left, record.Partition)
		}
		return len(left) > 0
	})
}

func verify(topic string) any {
	ctx, end := context.WithTimeout(context.Background(), 10*time.Minute)
	defer end()
	lock.Lock()
	wanted := acknowledged[topic]
	lock.Unlock()
	found, lost, doubled := map[uint64]bool{}, 0, 0
	// By producer id. An idempotent producer begins with epoch 0, and each rise adds 1.
	epochs, epochRises := map[int64]int16{}, 0
	readAll(ctx, topic, func(record *kgo.Record) {
		if former := epochs[record.ProducerID]; record.ProducerEpoch > former {
			epochs[record.ProducerID] = record.ProducerEpoch
			epochRises += int(record.ProducerEpoch - former)
		}
		key := binary.BigEndian.Uint64(record.Key)
		if found[key] {
			doubled++
		}
		found[key] = true
	})
	for _, key := range wanted {
		if !found[key] {
			lost++
		}
	}
	return map[string]int{"acknowledged": len(wanted), "lost": lost, "doubled": doubled, "epochRises": epochRises}
}
